//! Reads the variables in a file, as systemd does.

/// The assignments in an `EnvironmentFile`: see systemd.exec(5).
pub(crate) fn variables(text: &str) -> Vec<(String, String)> {
    let text = text.replace("\r\n", "\n").replace("\\\n", "");
    let mut lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let mut found = Vec::new();
    while let Some((name, value)) = lines.find_map(|line| line.split_once('=')) {
        let mut value = value.trim_start().to_owned();
        if let Some(quote) = value.chars().next().filter(|it| matches!(it, '"' | '\'')) {
            let mut is_open = value.matches(quote).count() == 1;
            while is_open && let Some(line) = lines.next() {
                value.extend(["\n", line]);
                is_open = !line.contains(quote);
            }
            value = shlex::split(&value).map_or(value, |words| words.join(" "));
        }
        found.push((name.trim_end().to_owned(), value));
    }
    found
}
