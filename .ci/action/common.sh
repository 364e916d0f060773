# Shared by the steps of action.yml.
# shellcheck shell=bash disable=SC2034

# The runner empties RUNNER_TEMP after each job.
work=$RUNNER_TEMP/brownout
mkdir -p "$work"

case $RUNNER_ARCH in
X64) arch=amd64 ;;
X86) arch=386 ;;
*) arch=$(tr '[:upper:]' '[:lower:]' <<<"$RUNNER_ARCH") ;;
esac

# output NAME VALUE sets an output of the step.
output() { echo "$1=$2" >>"$GITHUB_OUTPUT"; }

# A container job is root, and often has no sudo.
sudo=$(command -v sudo || true)

# as_root COMMAND...
as_root() { $sudo "$@"; }

# fetch URL FILE
fetch() { curl --fail --silent --show-error --location --retry 3 --connect-timeout 20 --max-time 600 -o "$2" "$1"; }

# verify FILE SHA256 URL REMEDY ends the step unless the file has that checksum.
verify() {
	local actual
	actual=$(sha256sum <"$1")
	actual=${actual%% *}
	if [ "$actual" != "$2" ]; then
		echo "::error::$3 has the SHA-256 checksum $actual, but $2 was published. $4"
		exit 1
	fi
}
