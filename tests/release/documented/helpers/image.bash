# Usage: [VOLUME=DIR] bash image.bash NAME=VALUE...
# Runs the image's entry point in a new root, for which @ stands in values and in the output.
# VOLUME is a directory of that root that has a snapshot.
# Prints its log, the command's environment, and each line of its files as FILE: LINE.
set -e
root=$(realpath "$(mktemp -d root.XXXXXX)")
mkdir -p "$root/usr/local/lib"
cp -r "$DEPLOY/docker/scripts" "$root/usr/local/lib/rookeeper"
echo from-a-file > "$root/secret"
touch "$root/key.store" "$root/trust.store"
[[ -z $VOLUME ]] || install -D /dev/null "$root/$VOLUME/version-2/snapshot.0"
env -i PATH=/usr/bin:/bin "${@//@/$root}" "$root/usr/local/lib/rookeeper/entrypoint.sh" env NEXT=/run.sh > output 2>&1 ||
    { code=$?; cat output >&2; exit "$code"; }
(cd "$root" && grep -r '' --exclude-dir=usr --exclude=secret .) >> output
sed "s|$root|@|g" output
