# Packs the files that `cargo xtask dist` has laid out in package_root. It defines the package_*
# macros. The scriptlets use no systemd macros, so that any distribution can build the package.

# The files are packed as they are, in a format that RHEL 8 reads, and reproducibly.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w6.xzdio
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%{!?package_release:%global package_release 1}

Name:           rookeeper
Version:        %{package_version}
Release:        %{package_release}
Summary:        Coordination server compatible with Apache ZooKeeper
License:        Apache-2.0
Group:          System Environment/Daemons
URL:            https://github.com/rookeeper/rookeeper
Packager:       %{package_maintainer}
Requires:       coreutils, grep, sed
Requires(pre):  /usr/bin/getent, /usr/sbin/groupadd, /usr/sbin/useradd
Requires(post): coreutils
Provides:       user(rookeeper), group(rookeeper)
# Older versions do not know the unit's set of system calls.
Conflicts:      systemd < 239

%description
Rookeeper serves ZooKeeper's clients, reads and writes its files, and can join
its ensembles. One program has the server, a shell, a web console and the tools
for backups and recovery.

The service is not started on installation, so the package can be installed
beside ZooKeeper.

%install
cp -a '%{package_root}/.' '%{buildroot}'
mkdir -p '%{buildroot}'/etc/rookeeper '%{buildroot}'/var/lib/rookeeper '%{buildroot}'/var/log/rookeeper

%pre
getent group rookeeper > /dev/null || groupadd --system rookeeper
getent passwd rookeeper > /dev/null || useradd --system --gid rookeeper \
    --home-dir /var/lib/rookeeper --no-create-home --shell /sbin/nologin rookeeper

%post
# The package does not own zoo.cfg, because reconfiguration rewrites it.
if [ "$1" -eq 1 ] && [ ! -e /etc/rookeeper/zoo.cfg ]; then
    # A member's data outlives its configuration, and a standalone server would accept writes to it.
    if [ -e /var/lib/rookeeper/myid ] || [ -L /var/lib/rookeeper/myid ]; then
        echo "Not writing /etc/rookeeper/zoo.cfg: /var/lib/rookeeper/myid marks the data of an ensemble"
        echo "member, which the default would serve standalone. Restore the member's zoo.cfg, or start"
        echo "from /usr/share/rookeeper/conf/zoo_sample.cfg."
    else
        install -T -m 0640 -o rookeeper -g rookeeper \
            /usr/share/rookeeper/conf/zoo_sample.cfg /etc/rookeeper/zoo.cfg
    fi
fi
# The service is neither enabled, started nor restarted: ZooKeeper may own its port, and an
# ensemble is restarted one member at a time.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    if systemctl --quiet is-active rookeeper.service; then
        echo "rookeeper.service still runs the previous version; restart it, one member at a time."
    fi
fi

%preun
if [ "$1" -eq 0 ]; then
    if [ -d /run/systemd/system ]; then
        systemctl stop rookeeper.service || :
    fi
    systemctl --no-reload disable rookeeper.service > /dev/null 2>&1 || :
fi

%postun
if [ "$1" -eq 0 ] && [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%files
%config(noreplace) /etc/default/rookeeper
%dir %attr(0750, rookeeper, rookeeper) /etc/rookeeper
%dir %attr(0750, rookeeper, rookeeper) /var/lib/rookeeper
%dir %attr(0750, rookeeper, rookeeper) /var/log/rookeeper
/usr/bin/rookeeper
/usr/lib/systemd/system/rookeeper.service
/usr/share/bash-completion/completions/rookeeper
/usr/share/fish/vendor_completions.d/rookeeper.fish
/usr/share/rookeeper
/usr/share/zsh/site-functions/_rookeeper
%doc /usr/share/doc/rookeeper
%doc /usr/share/man/man1/*
%license /usr/share/licenses/rookeeper

%changelog
* %{package_date} %{package_maintainer} - %{version}-%{release}
- The changes are listed in CHANGELOG.md.
