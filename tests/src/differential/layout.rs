//! Reduces help text to the part that is compared: everything except the descriptions. Has no side effects.

/// Returns the help text with each description replaced by `~`.
pub fn layout(help: &str) -> String {
    let (description, usage) = match help.find("Usage:\n") {
        Some(at) => help.split_at(at),
        None => (help, ""),
    };
    let mut text = String::from("~\n");
    let phases = description.split("```").nth(1).unwrap_or_default();
    for line in phases.lines().skip(1) {
        text.push_str(&without_description(line, "  "));
    }
    let mut section = "";
    for line in usage.lines() {
        if line.ends_with(':') && !line.starts_with(' ') {
            section = line;
            text.push_str(&format!("{line}\n"));
            continue;
        }
        match section {
            "Examples:" => {}
            "Available Commands:" => text.push_str(&without_description(line, " ")),
            // These lines start with a command path, which itself contains a space.
            "Additional help topics:" => text.push_str(&without_description(line, "  ")),
            "Flags:" | "Global Flags:" => text.push_str(&without_description(line, "   ")),
            _ => text.push_str(&format!("{line}\n")),
        }
    }
    text
}

/// Replaces the description in a line, which starts after `gap` and any padding, with `~`. The default value is kept.
fn without_description(line: &str, gap: &str) -> String {
    let indent = line.len() - line.trim_start().len();
    let (margin, content) = line.split_at(indent);
    let Some((name, rest)) = content.split_once(gap).filter(|_| !line.starts_with("Use ")) else {
        // A line without a name continues the previous description.
        let named = content.is_empty() || line.starts_with("Use ");
        return if named { format!("{line}\n") } else { format!("{margin}~{}\n", default_of(content)) };
    };
    let padding = rest.len() - rest.trim_start().len();
    format!("{margin}{name}{gap}{}~{}\n", " ".repeat(padding), default_of(rest))
}

fn default_of(description: &str) -> &str {
    let at = description.rfind(" (default ").filter(|_| description.ends_with(')'));
    at.and_then(|at| description.get(at..)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_are_left_out_and_defaults_stay() {
        let help = "Does it.\n\nUsage:\n  kubeadm x [flags]\n\nFlags:\n  -f, --force        Ask nothing.\n      \
                    --dir string   Where it is\n                     looked for. (default \"/x\")\n";
        let expected = "~\nUsage:\n  kubeadm x [flags]\n\nFlags:\n  -f, --force        ~\n      --dir string   ~\n\
                        \u{20}                    ~ (default \"/x\")\n";
        assert_eq!(layout(help), expected);
    }
}
