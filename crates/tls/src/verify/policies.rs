//! Certificate policies (RFC 5280, section 6.1). Any policy is acceptable, so they matter only if a
//! CA requires an explicit one. Only the deepest level of the policy tree is kept, as a set.

use std::collections::BTreeSet;

use x509_parser::prelude::{ParsedExtension, X509Certificate};

use crate::certificate::is_self_issued;

/// The content of the OID 2.5.29.32.0.
const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0];

type Policies<'a> = BTreeSet<&'a [u8]>;

struct State<'a> {
    /// The policies that the next certificate can continue.
    expected: Policies<'a>,
    /// How many more certificates may lack a policy.
    optional_left: u32,
    /// How many more certificates may map policies.
    mapping_left: u32,
    /// How many more certificates may assert `anyPolicy`.
    any_left: u32,
}

/// Checks a path without its trusted certificate, leaf first.
pub(crate) fn check(path: &[X509Certificate<'_>]) -> Result<(), String> {
    let mut state = State {
        expected: [ANY_POLICY].into(),
        optional_left: u32::MAX,
        mapping_left: u32::MAX,
        any_left: u32::MAX,
    };
    for (index, certificate) in path.iter().enumerate().rev() {
        let is_counted = index == 0 || !is_self_issued(certificate);
        state.narrow(certificate, state.any_left > 0 || !is_counted);
        if index > 0 {
            state.map(certificate);
        }
        state.count(certificate, is_counted);
    }

    if state.optional_left == 0 && state.expected.is_empty() {
        return Err("it lacks a certificate policy that its issuers require".into());
    }
    Ok(())
}

impl<'a> State<'a> {
    fn narrow(&mut self, certificate: &'a X509Certificate<'_>, allows_any: bool) {
        let mut valid = Policies::new();
        for extension in certificate.extensions() {
            if let ParsedExtension::CertificatePolicies(list) = extension.parsed_extension() {
                valid.extend(list.iter().map(|policy| policy.policy_id.as_bytes()));
            }
        }

        let has_any = valid.remove(ANY_POLICY);
        valid.retain(|policy| self.is_expected(policy));
        if has_any && allows_any {
            valid.append(&mut self.expected);
        }
        self.expected = valid;
    }

    fn is_expected(&self, policy: &[u8]) -> bool {
        self.expected.contains(policy) || self.expected.contains(ANY_POLICY)
    }

    fn map(&mut self, certificate: &'a X509Certificate<'_>) {
        for extension in certificate.extensions() {
            let ParsedExtension::PolicyMappings(list) = extension.parsed_extension() else {
                continue;
            };
            let pairs = list.mappings.iter().map(|mapping| {
                (mapping.issuer_domain_policy.as_bytes(), mapping.subject_domain_policy.as_bytes())
            });
            let (from, to): (Policies<'_>, Policies<'_>) =
                pairs.filter(|(from, _)| self.is_expected(from)).unzip();

            self.expected.retain(|policy| !from.contains(policy));
            // A mapping from or to `anyPolicy` is invalid.
            if self.mapping_left > 0 && !from.contains(ANY_POLICY) && !to.contains(ANY_POLICY) {
                self.expected.extend(to);
            }
        }
    }

    fn count(&mut self, certificate: &X509Certificate<'_>, is_counted: bool) {
        for left in [&mut self.optional_left, &mut self.mapping_left, &mut self.any_left] {
            *left = left.saturating_sub(is_counted.into());
        }

        let lower = |left: &mut u32, limit: Option<u32>| *left = limit.unwrap_or(*left).min(*left);
        for extension in certificate.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::PolicyConstraints(limits) => {
                    lower(&mut self.optional_left, limits.require_explicit_policy);
                    lower(&mut self.mapping_left, limits.inhibit_policy_mapping);
                }
                ParsedExtension::InhibitAnyPolicy(limit) => {
                    lower(&mut self.any_left, Some(limit.skip_certs));
                }
                _ => {}
            }
        }
    }
}
