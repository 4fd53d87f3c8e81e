//! Builds the image from its Dockerfile. Layers are cached by the hash of their inputs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::context;
use super::dockerfile::{self, Instruction};
use super::shell::{self, MOUNT_PROC_AND_DEV, quote, quote_path};
use crate::harness::workspace;

/// The root filesystem and the configuration of an image, or of a stage of its build.
#[derive(Clone, Debug, Default)]
pub struct Image {
    /// The directories of the layers, base first.
    layers: Vec<PathBuf>,
    pub(super) env: BTreeMap<String, String>,
    pub(super) workdir: String,
    pub(super) volumes: Vec<String>,
    pub(super) entrypoint: Vec<String>,
    pub(super) command: Vec<String>,
    pub(super) healthcheck: Vec<String>,
}

impl Image {
    /// Builds the image with the binary under test, or with the archive in `ROOKEEPER_ARCHIVE`.
    ///
    /// The first build installs Debian packages, so call this before entering a network namespace.
    pub fn build() -> Result<Image> {
        ensure!(rustix::process::geteuid().is_root(), "the container tests need root");
        let cache = workspace::cache().join("image");
        fs::create_dir_all(&cache)?;
        let cache = cache.canonicalize()?;
        let lock = File::create(cache.join("lock"))?;
        lock.lock()?;
        // Cargo follows links when it lists the root package's files, but skips other packages.
        fs::write(cache.join("Cargo.toml"), "")?;
        let context = tempfile::tempdir()?;
        context::lay_out(context.path())?;
        let text = fs::read_to_string(context.path().join("deploy/docker/Dockerfile"))?;
        let mut builder = Builder { cache, context: context.path(), stages: Vec::new() };
        for instruction in dockerfile::parse(&text)? {
            builder.follow(instruction)?;
        }
        Ok(builder.stages.pop().context("the Dockerfile has no FROM")?.1)
    }

    /// Returns a script that mounts the layers at `$root`, with changes going to `$scratch/upper`.
    pub(super) fn mount_script(&self) -> String {
        let layers: Vec<_> = self.layers.iter().rev().map(|layer| quote_path(layer)).collect();
        format!(
            r#"mkdir -p "$root" "$scratch/upper" "$scratch/work"
               mount -t overlay -o lowerdir={},"upperdir=$scratch/upper,workdir=$scratch/work" \
                   overlay "$root""#,
            layers.join(":")
        )
    }
}

struct Builder<'a> {
    cache: PathBuf,
    context: &'a Path,
    /// Each stage so far, with its name.
    stages: Vec<(Option<String>, Image)>,
}

impl Builder<'_> {
    fn follow(&mut self, instruction: Instruction) -> Result<()> {
        match instruction {
            Instruction::From { image, name } => {
                let layers = vec![context::base(&image, &self.cache)?];
                let env = [("PATH".into(), shell::PATH.into())].into();
                let image = Image { layers, env, workdir: "/".into(), ..Image::default() };
                self.stages.push((name, image));
            }
            Instruction::Run(command) => self.run(&command)?,
            Instruction::Copy { stage, sources, target } => {
                self.copy(stage.as_deref(), &sources, &target)?;
            }
            Instruction::Workdir(path) => {
                self.add_layer(&format!(r#"mkdir -p "$root"{}"#, quote(&path)), "")?;
                self.image()?.workdir = path;
            }
            Instruction::Env(pairs) => self.image()?.env.extend(pairs),
            Instruction::Volume(paths) => self.image()?.volumes.extend(paths),
            Instruction::Entrypoint(words) => self.image()?.entrypoint = words,
            Instruction::Cmd(words) => self.image()?.command = words,
            Instruction::Healthcheck(words) => self.image()?.healthcheck = words,
            Instruction::Metadata => {}
        }
        Ok(())
    }

    fn image(&mut self) -> Result<&mut Image> {
        Ok(&mut self.stages.last_mut().context("an instruction precedes FROM")?.1)
    }

    /// Runs a command in the image, with this machine's network and name resolution.
    fn run(&mut self, command: &str) -> Result<()> {
        let image = self.image()?;
        let env: Vec<_> = image.env.iter().map(|(k, v)| quote(&format!("{k}={v}"))).collect();
        let script = format!(
            r#"{MOUNT_PROC_AND_DEV}
               for file in /etc/hosts /etc/resolv.conf; do
                   touch "$root$file"; mount --bind -o ro "$file" "$root$file"
               done
               chroot "$root" env -i -C {} {} /bin/sh -c {}"#,
            quote(&image.workdir),
            env.join(" "),
            quote(command)
        );
        self.add_layer(&script, "")
    }

    /// Copies files, and the contents of directories. `sources` are shell patterns.
    fn copy(&mut self, stage: Option<&str>, sources: &[String], target: &str) -> Result<()> {
        let sources: Vec<_> = sources.iter().map(|source| format!("./{source}")).collect();
        let sources = sources.join(" ");
        let (enter, inputs) = if let Some(stage) = stage {
            let found = self.stages.iter().find(|(name, _)| name.as_deref() == Some(stage));
            let mount = found.with_context(|| format!("no stage {stage}"))?.1.mount_script();
            let enter = format!(
                r#"(scratch=$scratch/from; root=$scratch/root; {mount}); cd "$scratch/from/root""#
            );
            (enter, String::new())
        } else {
            let context = quote_path(self.context);
            let digest = format!("cd {context}; tar --sort=name --mtime=@0 -c {sources} | cksum");
            (r#"cd "$context""#.to_owned(), shell::run(&digest)?)
        };
        let script = format!(
            r#"{enter}; target=$root{}; mkdir -p "$target"
               for source in {sources}; do
                   [ ! -d "$source" ] || source+=/.
                   cp -a "$source" "$target"
               done"#,
            quote(target)
        );
        self.add_layer(&script, &inputs)
    }

    /// Adds the changes that `script` makes in `$root`. `inputs` identifies the files that it reads.
    fn add_layer(&mut self, script: &str, inputs: &str) -> Result<()> {
        let mut hasher = DefaultHasher::new();
        (&self.image()?.layers, script, inputs).hash(&mut hasher);
        let layer = self.cache.join(format!("{:016x}", hasher.finish()));
        if !layer.exists() {
            let scratch = tempfile::tempdir_in(&self.cache)?;
            let (folder, context) = (quote_path(scratch.path()), quote_path(self.context));
            let mount = self.image()?.mount_script();
            shell::run(&format!(
                "scratch={folder}; root=$scratch/root; context={context}\n{mount}\n{script}"
            ))?;
            fs::rename(scratch.path().join("upper"), &layer)?;
        }
        self.image()?.layers.push(layer);
        Ok(())
    }
}
