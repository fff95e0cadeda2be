//! Parses Python literals, which are the values in INI inventories.
//!
//! Follows `ast.literal_eval`, which Ansible uses. Anything that is not a literal is a string.

use std::str::Chars;

use serde_json::{Map, Number, Value};

/// The nesting limit, far above what real inventories use.
const MAX_DEPTH: usize = 30;

/// The value of a literal, or the text itself.
pub fn value(text: &str) -> Value {
    let mut reader = Reader { rest: text.chars() };
    let value = reader.value(0).filter(|_| reader.is_at_end());
    value.unwrap_or_else(|| text.into())
}

struct Reader<'a> {
    rest: Chars<'a>,
}

impl Reader<'_> {
    fn peek(&self) -> Option<char> {
        self.rest.clone().next()
    }

    fn skip_blanks(&mut self) {
        while self.peek().is_some_and(|c| c == ' ' || c == '\t') {
            self.rest.next();
        }
    }

    /// Consumes `sign` if it comes next.
    fn takes(&mut self, sign: char) -> bool {
        self.skip_blanks();
        let is_next = self.peek() == Some(sign);
        if is_next {
            self.rest.next();
        }
        is_next
    }

    fn is_at_end(&mut self) -> bool {
        self.skip_blanks();
        matches!(self.peek(), None | Some('#'))
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        if depth > MAX_DEPTH {
            return None;
        }
        self.skip_blanks();
        match self.peek()? {
            '[' => Some(Value::Array(self.items('[', ']', depth)?.0)),
            '(' => {
                let (mut items, has_comma) = self.items('(', ')', depth)?;
                // Parentheses around a single value without a comma do not make a tuple.
                if items.len() == 1 && !has_comma { items.pop() } else { Some(Value::Array(items)) }
            }
            '{' => self.mapping(depth),
            '"' | '\'' => self.text(),
            _ => self.word(),
        }
    }

    /// Parses the values between brackets. Also returns whether there is a trailing comma.
    fn items(&mut self, open: char, close: char, depth: usize) -> Option<(Vec<Value>, bool)> {
        let (mut items, mut has_comma) = (Vec::new(), true);
        self.takes(open);
        while !self.takes(close) {
            if !has_comma {
                return None;
            }
            items.push(self.value(depth + 1)?);
            has_comma = self.takes(',');
        }
        Some((items, has_comma))
    }

    /// Parses a dict or a set.
    fn mapping(&mut self, depth: usize) -> Option<Value> {
        let (mut fields, mut items, mut has_comma) = (Map::new(), Vec::new(), true);
        self.takes('{');
        while !self.takes('}') {
            if !has_comma {
                return None;
            }
            let key = self.value(depth + 1)?;
            if self.takes(':') {
                let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
                fields.insert(key, self.value(depth + 1)?);
            } else {
                items.push(key);
            }
            has_comma = self.takes(',');
        }
        match (fields.is_empty(), items.is_empty()) {
            (_, true) => Some(Value::Object(fields)),
            (true, false) => Some(Value::Array(items)),
            (false, false) => None,
        }
    }

    /// Parses a quoted string. Adjacent strings are concatenated, as in Python.
    fn text(&mut self) -> Option<Value> {
        let mut text = String::new();
        while let Some(quote @ ('"' | '\'')) = self.peek() {
            self.rest.next();
            loop {
                match self.rest.next()? {
                    c if c == quote => break,
                    '\\' => text.extend(self.escaped()?),
                    c => text.push(c),
                }
            }
            self.skip_blanks();
        }
        Some(text.into())
    }

    fn escaped(&mut self) -> Option<Vec<char>> {
        let digits = match self.rest.next()? {
            'n' => return Some(vec!['\n']),
            't' => return Some(vec!['\t']),
            'r' => return Some(vec!['\r']),
            c @ ('\\' | '\'' | '"') => return Some(vec![c]),
            'x' => 2,
            'u' => 4,
            'U' => 8,
            c => return Some(vec!['\\', c]),
        };
        let code = (0..digits).try_fold(0, |code, _| Some(code * 16 + self.rest.next()?.to_digit(16)?))?;
        Some(vec![char::from_u32(code)?])
    }

    /// Parses a number, `True`, `False` or `None`.
    fn word(&mut self) -> Option<Value> {
        let mut word = String::new();
        while let Some(c) = self.peek().filter(|c| !" \t,:[](){}#'\"".contains(*c)) {
            word.push(c);
            self.rest.next();
        }
        match word.as_str() {
            "True" => Some(Value::Bool(true)),
            "False" => Some(Value::Bool(false)),
            "None" => Some(Value::Null),
            word => number(word),
        }
    }
}

fn number(word: &str) -> Option<Value> {
    let digits = word.strip_prefix(['-', '+']).unwrap_or(word);
    // An underscore may stand between two digits.
    let is_spaced = digits.split('_').all(|part| {
        let is_digit = |c: Option<char>| c.is_some_and(|c| c.is_ascii_hexdigit());
        is_digit(part.chars().next()) && is_digit(part.chars().last())
    });
    if digits.contains('_') && !is_spaced {
        return None;
    }
    let (plain, sign) = (digits.replace('_', ""), if word.starts_with('-') { -1 } else { 1 });
    let based = [("0x", 16), ("0o", 8), ("0b", 2)];
    if let Some((digits, base)) = based
        .iter()
        .find_map(|(start, base)| Some((plain.to_lowercase().strip_prefix(start)?.to_owned(), base)))
    {
        return i64::from_str_radix(&digits, *base).ok().map(|number| (sign * number).into());
    }
    if plain.bytes().all(|c| c.is_ascii_digit()) {
        // Digits with leading zeros are not a number, but a string such as a host name.
        let is_padded = plain.starts_with('0') && plain.bytes().any(|c| c != b'0');
        return (!is_padded)
            .then(|| plain.parse::<i64>().ok())
            .flatten()
            .map(|number| (sign * number).into());
    }
    let is_decimal = plain.bytes().all(|c| c.is_ascii_digit() || b".eE+-".contains(&c))
        && plain.bytes().any(|c| c.is_ascii_digit());
    let number = is_decimal.then(|| plain.parse::<f64>().ok()).flatten()?;
    Number::from_f64(if sign < 0 { -number } else { number }).map(Value::Number)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn literals_have_the_values_that_python_gives_them() {
        let check = |text: &str, expected: Value| assert_eq!(value(text), expected, "{text}");
        check("True", json!(true));
        check("None", json!(null));
        check("22", json!(22));
        check("-1", json!(-1));
        check("1_000", json!(1000));
        check("0x10", json!(16));
        check("1.30", json!(1.3));
        check("1.0", json!(1.0));
        check("1e3", json!(1000.0));
        check("1 # one", json!(1));
        check("'a' \"b\"", json!("ab"));
        check("'it''s'", json!("its"));
        check(r"'\x41\u00e9\n\d'", json!("A\u{e9}\n\\d"));
        check("['a=b:NoSchedule',]", json!(["a=b:NoSchedule"]));
        check("(1, 'a')", json!([1, "a"]));
        check("('a')", json!("a"));
        check("{'disk': 'ssd', 'n': [1.5, None]}", json!({ "disk": "ssd", "n": [1.5, null] }));
        check("{}", json!({}));
        check("{'a', 'b'}", json!(["a", "b"]));
    }

    #[test]
    fn everything_else_is_text() {
        for text in [
            "true",
            "yes",
            "022",
            "10.0.0.1",
            "fd00::1",
            "1__0",
            "1_",
            "b # c",
            "[1, 2",
            "['a' 1]",
            "{{ other }}",
            "",
            "1 + 2",
            "'a' b",
            "{'a': 1, 'b'}",
            "node-1",
            "inf",
            ".",
            "-",
            "9999999999999999999999",
        ] {
            assert_eq!(value(text), json!(text), "{text}");
        }
        assert_eq!(value(&"[".repeat(100_000)), json!("[".repeat(100_000)));
    }
}
