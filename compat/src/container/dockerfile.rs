//! Parses the subset of the Dockerfile syntax that the image uses. Anything else is an error, so
//! the harness never skips an instruction that an engine would follow.

use anyhow::{Context, Result, bail, ensure};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Instruction {
    From {
        image: String,
        name: Option<String>,
    },
    Run(String),
    Copy {
        stage: Option<String>,
        sources: Vec<String>,
        target: String,
    },
    Env(Vec<(String, String)>),
    Workdir(String),
    Volume(Vec<String>),
    Entrypoint(Vec<String>),
    Cmd(Vec<String>),
    Healthcheck(Vec<String>),
    /// `EXPOSE` and `LABEL`, which change nothing in a container.
    Metadata,
}

pub(super) fn parse(text: &str) -> Result<Vec<Instruction>> {
    let lines: Vec<&str> = text.lines().filter(|it| !it.trim_start().starts_with('#')).collect();
    let joined = lines.join("\n").replace("\\\n", "");
    let lines = joined.lines().filter(|line| !line.trim().is_empty());
    lines.map(|line| parse_line(line).with_context(|| format!("Dockerfile: {line}"))).collect()
}

fn parse_line(line: &str) -> Result<Instruction> {
    let (keyword, rest) = line.split_once(' ').context("no arguments")?;
    let words: Vec<&str> = rest.split_whitespace().collect();
    ensure!(keyword == "RUN" || !rest.contains('$'), "variables are not supported");
    let has_option = rest.starts_with("--");
    Ok(match (keyword, words.as_slice()) {
        ("FROM", [image]) => Instruction::From { image: (*image).into(), name: None },
        ("FROM", [image, "AS", name]) => {
            Instruction::From { image: (*image).into(), name: Some((*name).into()) }
        }
        ("RUN", _) if !has_option && !rest.starts_with('[') => Instruction::Run(rest.into()),
        ("COPY", [first, .., target]) => {
            let stage = first.strip_prefix("--from=").map(String::from);
            let sources = &words[usize::from(stage.is_some())..words.len() - 1];
            ensure!(!sources.iter().any(|it| it.starts_with("--")), "unsupported option");
            ensure!(target.starts_with('/') && target.ends_with('/'), "write the target as /DIR/");
            let sources = sources.iter().map(|&source| source.into()).collect();
            Instruction::Copy { stage, sources, target: (*target).into() }
        }
        ("ENV", _) if !rest.contains(['"', '\'']) => {
            let pair = |word: &&str| word.split_once('=').map(|(a, b)| (a.into(), b.into()));
            Instruction::Env(words.iter().map(pair).collect::<Option<_>>().context("no `=`")?)
        }
        ("WORKDIR", [path]) => Instruction::Workdir((*path).into()),
        ("VOLUME", _) => Instruction::Volume(serde_json::from_str(rest)?),
        ("ENTRYPOINT", _) => Instruction::Entrypoint(serde_json::from_str(rest)?),
        ("CMD", _) => Instruction::Cmd(serde_json::from_str(rest)?),
        ("HEALTHCHECK", _) => {
            let (_, command) = rest.split_once("CMD ").context("no CMD")?;
            Instruction::Healthcheck(serde_json::from_str(command)?)
        }
        ("EXPOSE" | "LABEL", _) => Instruction::Metadata,
        _ => bail!("the test harness does not support this instruction"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::workspace;

    #[test]
    fn the_image_uses_only_supported_instructions() {
        let path = workspace::root().join("deploy/docker/Dockerfile");
        let instructions = parse(&std::fs::read_to_string(path).unwrap()).unwrap();
        let command = ["zkServer.sh", "start-foreground"].map(String::from).into();
        assert!(instructions.contains(&Instruction::Cmd(command)));
    }

    #[test]
    fn unsupported_instructions_are_errors() {
        for line in ["USER 1", "COPY --chown=1 a /b/", "RUN --network=none a", "ENV A=$B", "CMD a"]
        {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
