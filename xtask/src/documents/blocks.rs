//! Replaces the generated part of a page, which two HTML comments mark. Has no side effects.

/// A generated part of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// The name in the marks, which is unique on the page.
    pub name: String,
    /// The text between the marks.
    pub text: String,
}

impl Block {
    /// The text with its marks.
    pub fn render(&self) -> String {
        format!("{}\n{}\n{}\n", begin(&self.name), self.text.trim_matches('\n'), end(&self.name))
    }
}

fn begin(name: &str) -> String {
    format!("<!-- begin {name} -->")
}

fn end(name: &str) -> String {
    format!("<!-- end {name} -->")
}

/// Replaces a block in a page that is otherwise written by hand. If the page lacks the block, appends it.
pub fn update(page: &str, block: &Block) -> String {
    let around = page.split_once(&begin(&block.name)).and_then(|(before, rest)| {
        let (_, after) = rest.split_once(&end(&block.name))?;
        Some((before, after.strip_prefix('\n').unwrap_or(after)))
    });
    let (before, after) = around.unwrap_or((page, ""));
    format!("{before}{}{after}", block.render())
}

/// The text of a block in a page.
pub fn find<'a>(page: &'a str, name: &str) -> Option<&'a str> {
    Some(page.split_once(&begin(name))?.1.split_once(&end(name))?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(name: &str, text: &str) -> Block {
        Block { name: name.to_owned(), text: text.to_owned() }
    }

    #[test]
    fn text_around_a_block_is_kept() {
        let page = "# Head\n\n<!-- begin a -->\nold\n<!-- end a -->\n\nTail\n";
        assert_eq!(update(page, &block("a", "new")), page.replace("old", "new"));
        assert_eq!(update("# Head\n", &block("a", "1")), format!("# Head\n{}", block("a", "1").render()));
    }
}
