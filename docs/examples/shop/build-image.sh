#!/bin/sh
# build-image.sh [PYTHON] writes images.tar into the current directory. The archive holds the image shop:local, which
# consists of the shop's code and this host's Python 3.10 or later. PYTHON is the path of another Python to use instead.
#
# The script exists so that this example needs neither Docker nor an image registry. For your own application, run:
#   docker save -o images.tar $(docker compose config --images)
set -eu
if ! command -v "${1:-python3}" >/dev/null; then
	echo "build-image.sh: cannot find ${1:-python3}; install it with: sudo apt install python3" >&2
	exit 1
fi
python=$("${1:-python3}" -c 'import os, sys; print(os.path.realpath(sys.executable))')
stdlib=$("$python" -c 'import os; print(os.path.dirname(os.__file__))')
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

# The image has a single layer. Python goes to /usr/local, and the libraries that it links to go to /usr/local/lib.
mkdir -p "$root/usr/local/lib/${stdlib##*/}" "$root/usr/src/shop" "$root/data"
install -D "$python" "$root/usr/local/bin/python3"
tar -C "$stdlib" --exclude=./test --exclude='./config-*' --exclude=./site-packages --exclude='*.opt-?.pyc' -cf - . |
	tar -C "$root/usr/local/lib/${stdlib##*/}" -xf -
ldd "$python" "$stdlib"/lib-dynload/*.so 2>/dev/null | sort -u | while read -r name arrow library _; do
	if [ "$arrow" = "=>" ] && [ -f "$library" ]; then install "$library" "$root/usr/local/lib/${name##*/}"; fi
	case $name in /*[!:]) install -D "$name" "$root$name" ;; esac # the dynamic loader
done
cp "$(dirname "$0")/client.py" "$(dirname "$0")/services.py" "$root/usr/src/shop"
tar -C "$root" --owner=0 --group=0 --mode=a+rX -cf "$work/layer.tar" .

# The archive has the format of "docker save": a manifest, the image's configuration, and the layer.
digest() { sha256sum <"$1" | cut -d ' ' -f 1; }
architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
cat >"$work/config" <<END
{
  "os": "linux",
  "architecture": "$architecture",
  "config": {"Env": ["PATH=/usr/local/bin", "PYTHONHOME=/usr/local", "LD_LIBRARY_PATH=/usr/local/lib"]},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest "$work/layer.tar")"]}
}
END
config=$(digest "$work/config").json
mv "$work/config" "$work/$config"
cat >"$work/manifest.json" <<END
[{"Config": "$config", "RepoTags": ["shop:local"], "Layers": ["layer.tar"]}]
END
tar -C "$work" -cf images.tar manifest.json "$config" layer.tar
echo "Wrote images.tar with the image shop:local."
