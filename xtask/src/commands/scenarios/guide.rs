//! Takes the commands of a scenario from a page of the manual, so that the page itself is tested.

use std::collections::VecDeque;

/// The `sh` blocks of a page that no step has used yet.
#[derive(Default)]
pub struct GuideBlocks(VecDeque<String>);

impl GuideBlocks {
    /// Finds the blocks in Markdown.
    pub fn parse(page: &str) -> Self {
        Self(
            page.split("```sh\n")
                .skip(1)
                .filter_map(|rest| rest.split("```").next())
                .map(Into::into)
                .collect(),
        )
    }

    /// Replaces `@{TEXT}` by the next block, as one word of the shell. The block must contain the text.
    pub fn insert_into(&mut self, step: &str) -> Result<String, String> {
        let Some((before, rest)) = step.split_once("@{") else { return Ok(step.into()) };
        let (text, after) = rest.split_once('}').ok_or_else(|| format!("no closing brace: {step}"))?;
        match self.0.pop_front() {
            Some(block) if block.contains(text) => {
                Ok(format!("{before}'{}'{}", block.replace('\'', r"'\''"), self.insert_into(after)?))
            }
            block => Err(format!("the next block of the page lacks {text:?}: {}", block.unwrap_or_default())),
        }
    }

    /// Fails if a block is left.
    pub fn require_end(&self) -> Result<(), String> {
        self.0.front().map_or(Ok(()), |block| Err(format!("no step runs this block of the page: {block}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_block_is_used_once_and_in_order() {
        let page = "```sh\none\ntwo\n```\n```text\noutput\n```\n```sh\nthree\n```\n";
        assert!(GuideBlocks::parse(page).insert_into("@{three}").is_err());
        let mut blocks = GuideBlocks::parse(page);
        assert_eq!(blocks.insert_into("follow @{two}; ls").unwrap(), "follow 'one\ntwo\n'; ls");
        assert!(blocks.require_end().is_err());
        assert!(blocks.insert_into("@{three}").is_ok() && blocks.require_end().is_ok());
        assert!(blocks.insert_into("@{three}").is_err());
    }
}
