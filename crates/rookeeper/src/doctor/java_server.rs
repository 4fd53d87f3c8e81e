//! The section of `doctor` that compares the settings with those of a running Java server.

use server::config::{Charset, JavaComparison, JavaProcess, LogFormat, ServerConfig};
use tools::{escape_field, outln};

use crate::serve::read_command_line;

/// Prints the section if a Java server uses the data.
pub(super) fn print_lost_settings(words: &[String], config: &ServerConfig) -> JavaComparison {
    let Some(java) = JavaProcess::find(&config.dirs.options()) else {
        return JavaComparison::default();
    };
    outln!("\nsettings of the running Java server, process {}", java.pid);
    let compared = read_command_line(words).and_then(|own| JavaComparison::new(&java, &own));
    let unknown = |gap| JavaComparison { gaps: vec![gap], ..JavaComparison::default() };
    let compared = compared.unwrap_or_else(|error| unknown(error.to_string()));
    let JavaComparison { lost, gaps, .. } = &compared;
    for gap in gaps {
        outln!("  ! not fully compared: {}", escape_field(gap));
    }
    for setting in lost {
        let mark = if setting.is_protection { "error:" } else { "!" };
        outln!("  {mark} {}", escape_field(&setting.text));
    }
    if !lost.is_empty() {
        outln!("  Put the flags that you need into SERVER_JVMFLAGS, and the keys into zoo.cfg.");
    } else if gaps.is_empty() {
        outln!("  all carry over");
    }
    let is_advised = config.notices.iter().any(|notice| notice.text.ends_with(LogFormat::ADVICE));
    if config.log_format == LogFormat::Text && !is_advised {
        outln!("  - {}", LogFormat::ADVICE);
    }
    compared
}

/// The problem of digest logins that Java has read in another charset. No hash shows whether its
/// password is ASCII, so only the operator can rule that out.
pub(super) fn check_charset(words: &[String], of_java: Option<Charset>) -> Option<String> {
    let own = read_command_line(words).ok().and_then(|line| Charset::of_flags(&line));
    if own.as_ref().is_some_and(|own| own.is_utf8) {
        return None;
    }
    let source = of_java.or(own).filter(|charset| !charset.is_utf8)?.source;
    Some(format!(
        "Java reads digest logins by {}, and Rookeeper as UTF-8, so a user or password that is not \
         ASCII would get NoAuth; first add an ASCII login to the ACLs of such a client, and switch \
         to it; once all are ASCII, run `rookeeper doctor -Dfile.encoding=UTF-8 zoo.cfg` (C-222)",
        escape_field(&source)
    ))
}
