//! The section of `doctor` that compares the settings with those of a running Java server.

use server::config::{JavaComparison, JavaProcess, ServerConfig};
use tools::{escape_field, outln};

use crate::serve::read_command_line;

/// Prints the section if a Java server uses the data. Returns true if a protection would be lost.
pub(super) fn print_lost_settings(words: &[String], config: &ServerConfig) -> bool {
    let Some(java) = JavaProcess::find(&config.dirs.options()) else { return false };
    outln!("\nsettings of the running Java server, process {}", java.pid);
    let compared = read_command_line(words).and_then(|own| JavaComparison::new(&java, &own));
    let JavaComparison { lost, gaps } = compared
        .unwrap_or_else(|error| JavaComparison { lost: Vec::new(), gaps: vec![error.to_string()] });
    for gap in &gaps {
        outln!("  ! not fully compared: {}", escape_field(gap));
    }
    for setting in &lost {
        let mark = if setting.is_protection { "error:" } else { "!" };
        outln!("  {mark} {}", escape_field(&setting.text));
    }
    if !lost.is_empty() {
        outln!("  Put the flags that you need into SERVER_JVMFLAGS, and the keys into zoo.cfg.");
    } else if gaps.is_empty() {
        outln!("  all carry over");
    }
    lost.iter().any(|setting| setting.is_protection)
}
