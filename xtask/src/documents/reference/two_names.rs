//! The section of `differences-from-kubeadm.md` about what the program does only as `kubewright`.

use std::fmt::Write as _;

use super::sentence;

const HEAD: &str = "
## Called kubeadm or kubewright

Called `kubewright`, the program is stricter, and has [more commands and flags](commands.md). These tables list what it
then does differently.
";

/// Makes the section from the comments of the type that lists the differences.
pub fn render(source: &str) -> Result<String, String> {
    let (_, list) = source.split_once("pub enum Difference {\n").ok_or("it has no list of differences")?;
    let mut page = HEAD.to_owned();
    let mut lines = list.lines().map(str::trim).take_while(|line| *line != "}");
    while let Some(line) = lines.next() {
        if let Some(heading) = line.strip_prefix("// ") {
            let _ = write!(page, "\n### {heading}\n\n| `kubeadm` | `kubewright` | why |\n|---|---|---|\n");
        } else if !line.is_empty() {
            let rest: Vec<&str> = lines.by_ref().take(3).collect();
            let row = match rest.as_slice() {
                [kubewright, why, _] => {
                    cell(line, "kubeadm").zip(cell(kubewright, "kubewright")).zip(cell(why, "why"))
                }
                _ => None,
            };
            let ((kubeadm, kubewright), why) =
                row.ok_or_else(|| format!("a difference lacks a part: {line}"))?;
            let _ = writeln!(page, "| {kubeadm} | {kubewright} | {why} |");
        }
    }
    Ok(page)
}

/// What a line of a comment says about a subject, as a sentence.
fn cell(line: &str, subject: &str) -> Option<String> {
    let text = line.strip_prefix("/// - ")?.strip_prefix(subject)?.strip_prefix(": ")?;
    Some(sentence(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "\
/// Differences.
pub enum Difference {
    // Reset
    /// - kubeadm: empties it
    /// - kubewright: keeps `a`
    /// - why: it is yours
    KeepsFiles,

    // Join
    /// - kubeadm: joins
    /// - kubewright: asks
    /// - why: you may not want to
    Asks,
}

impl Difference {}
";

    #[test]
    fn a_difference_becomes_a_row_below_its_heading() {
        let page = render(SOURCE).unwrap();
        let expected = "\n### Reset\n\n| `kubeadm` | `kubewright` | why |\n|---|---|---|\n\
                        | Empties it. | Keeps `a`. | It is yours. |\n\
                        \n### Join\n\n| `kubeadm` | `kubewright` | why |\n|---|---|---|\n\
                        | Joins. | Asks. | You may not want to. |\n";
        assert_eq!(page.strip_prefix(HEAD), Some(expected));
    }

    #[test]
    fn a_difference_without_a_reason_is_refused() {
        let refused = render(&SOURCE.replace("    /// - why: it is yours\n", "")).unwrap_err();
        assert_eq!(refused, "a difference lacks a part: /// - kubeadm: empties it");
        assert!(render("pub enum Other {}").is_err());
    }
}
