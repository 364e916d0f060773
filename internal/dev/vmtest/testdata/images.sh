#!/bin/sh
# Writes images.tar, in the format of `docker save`, with this host's sh and Redis.
set -eu
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
server=$(realpath /usr/bin/redis-server)
mkdir -p "$work/root/usr/bin"
cp --parents "$server" $(ldd "$server" | grep -o '/[^ ]*') "$work/root"
cp /bin/sh "$work/root/usr/bin"
ln -s "$server" "$work/root/usr/bin/redis-server"
tar -C "$work/root" --owner=0 --group=0 -cf "$work/layer.tar" .
digest() { sha256sum <"$1" | cut -c1-64; }
printf '{"architecture":"amd64","os":"linux","config":{"Env":["PATH=/usr/bin"]},
"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' "$(digest "$work/layer.tar")" >"$work/config"
config=$(digest "$work/config").json
mv "$work/config" "$work/$config"
printf '[{"Config":"%s","RepoTags":["redis:vmtest"],"Layers":["layer.tar"]}]' "$config" >"$work/manifest.json"
tar -C "$work" -cf images.tar manifest.json "$config" layer.tar
