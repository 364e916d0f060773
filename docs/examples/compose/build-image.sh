#!/bin/sh
# build-image.sh [ETCD] writes images.tar into the current directory. The archive holds the image etcd:local, which
# consists of this host's etcd and its libraries. ETCD is the path of another etcd program to use instead.
#
# The script exists so that this example needs neither Docker nor an image registry. For your own application, run:
#   docker save -o images.tar $(docker compose config --images)
set -eu
if ! etcd=$(command -v "${1:-etcd}"); then
	echo "build-image.sh: cannot find ${1:-etcd}; install it with: sudo apt install etcd-server" >&2
	exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The image has a single layer. For a statically linked program, ldd lists no libraries.
install -D "$etcd" "$work/root/usr/local/bin/etcd"
for library in $(ldd "$etcd" 2>/dev/null | grep -o '/[^ ]*'); do
	install -D "$library" "$work/root$library"
done
tar -C "$work/root" --owner=0 --group=0 --mode=a+rX -cf "$work/layer.tar" .

# The archive has the format of "docker save": a manifest, the image's configuration, and the layer.
digest() { sha256sum <"$1" | cut -d ' ' -f 1; }
architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
cat >"$work/config" <<END
{
  "os": "linux",
  "architecture": "$architecture",
  "config": {"Env": ["PATH=/usr/local/bin"]},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest "$work/layer.tar")"]}
}
END
config=$(digest "$work/config").json
mv "$work/config" "$work/$config"
cat >"$work/manifest.json" <<END
[{"Config": "$config", "RepoTags": ["etcd:local"], "Layers": ["layer.tar"]}]
END
tar -C "$work" -cf images.tar manifest.json "$config" layer.tar
echo "Wrote images.tar with the image etcd:local."
