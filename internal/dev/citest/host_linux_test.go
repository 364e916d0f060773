package citest

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const (
	repoRoot  = "../../../"
	nobodyUID = 65534

	// The copies of the repository require a Go version that does not exist, so that no script picks a Go installed on
	// this host.
	requiredGoVersion = "1.999.1"
)

// fakeGo is the body of a shell script that replaces the go command. A preceding line must set $version. The script
// writes to Go's cache and configuration directories, if they are inside the test's directory. Its "build" command
// writes fakeBrownout.
const fakeGo = `
[ "$GOTOOLCHAIN" != auto ] || version=${SWITCHES_TO:-$version}
case $version:$GOFLAGS in 1.19*:*gcflags*) echo 'go: parsing $GOFLAGS: non-flag' >&2; exit 1 ;; esac
case $1 in
version) echo "go version go$version linux/amd64" ;;
env) [ "$2" != GOARCH ] || echo "${GOARCH:-amd64}" ;;
build)
	for dir in "${GOCACHE:-$HOME/.cache}" "${GOMODCACHE:-$HOME/go/pkg/mod}" "${XDG_CONFIG_HOME:-$HOME/.config}"; do
		case $dir in "$HOST"/*) mkdir -p "$dir/entry" ;; esac
	done
	[ ! -d "$GOMODCACHE" ] || [ "${GOMODCACHE#"$HOST"}" = "$GOMODCACHE" ] || chmod a-w "$GOMODCACHE"
	mkdir -p "$(dirname "$6")"
	printf '#!/bin/sh\nabout="%s %s go%s"\n' "${4##*=}" "${GOARCH:-amd64}" "$version" | cat - "$HOST/brownout.sh" >"$6"
	chmod +x "$6" ;;
esac
`

// fakeBrownout is the body of a shell script that replaces brownout. A preceding line must set $about to its version,
// architecture and Go version.
const fakeBrownout = `
case $1 in
version) echo "$about" ;;
target) echo "$3 root=${AS_ROOT:-no} modules=${GOMODCACHE#"$HOST"} $(go version)" >>"$HOST/stores" ;;
test) for out; do :; done; mkdir -p "$out" ;;
esac
`

// fakeSudo is the body of a shell script that replaces sudo. It does not change the user, and redirects installs to
// /usr/local/bin into the test's directory.
const fakeSudo = `
[ "$1" != -V ] || exec echo "Value to override user's \$PATH with: $SECURE_PATH"
[ "$1" != install ] || exec install -m 755 "$4" "$HOST$5"
AS_ROOT=yes exec "$@"
`

// A fakeHost simulates a machine in a directory, with an ordinary user's home and with fake programs in usr/local/bin.
type fakeHost struct {
	t   *testing.T
	dir string
	env []string
}

func newFakeHost(t *testing.T) *fakeHost {
	h := &fakeHost{t: t, dir: t.TempDir()}
	h.must(os.Chmod(filepath.Dir(h.dir), 0o755))
	h.env = []string{
		"HOST=" + h.dir, "HOME=" + h.path("home"), "GOTOOLCHAIN=local", "GOPROXY=off",
		"PATH=" + h.path("usr/local/bin") + ":" + os.Getenv("PATH"),
	}
	h.write("home/.profile", "")
	h.write("brownout.sh", fakeBrownout)
	h.write("usr/local/bin/sudo", "#!/bin/sh"+fakeSudo)
	return h
}

func (h *fakeHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *fakeHost) path(name string) string { return filepath.Join(h.dir, name) }

// write creates an executable file. The lock keeps a parallel test's child process from inheriting the open file, which
// would make executing the file fail with ETXTBSY.
func (h *fakeHost) write(name, content string) {
	h.t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	h.must(os.MkdirAll(filepath.Dir(h.path(name)), 0o755))
	h.must(os.WriteFile(h.path(name), []byte(content), 0o755))
}

// read returns a file's content, or "" if the file does not exist.
func (h *fakeHost) read(name string) string {
	h.t.Helper()
	content, err := os.ReadFile(h.path(name))
	if !errors.Is(err, fs.ErrNotExist) {
		h.must(err)
	}
	return string(content)
}

func (h *fakeHost) installFakeGo(dir, version string) {
	h.write(dir+"/go", "#!/bin/sh\nversion="+version+fakeGo)
}

// copyBuildFiles copies the repository's Makefile, CI scripts and other build files to dir.
func (h *fakeHost) copyBuildFiles(dir string) {
	h.must(fs.WalkDir(os.DirFS(repoRoot), ".ci", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			h.write(dir+"/"+name, readRepoFile(h.t, name))
		}
		return err
	}))
	for _, name := range []string{"Makefile", "LICENSE", "NOTICE", "README.md", "CHANGELOG.md"} {
		h.write(dir+"/"+name, readRepoFile(h.t, name))
	}
	h.write(dir+"/go.mod", "module brownout\n\ngo "+requiredGoVersion+"\n")
}

func readRepoFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(repoRoot + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// fileOwners returns the owner's user ID for each path below dir.
func (h *fakeHost) fileOwners(dir string) map[string]uint32 {
	owners := map[string]uint32{}
	h.must(filepath.Walk(h.path(dir), func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			owners[path] = info.Sys().(*syscall.Stat_t).Uid
		}
		return err
	}))
	return owners
}

// chownToUser makes the ordinary user the owner of all files. It does nothing unless the test runs as root.
func (h *fakeHost) chownToUser() {
	if os.Geteuid() != 0 {
		return
	}
	for path := range h.fileOwners(".") {
		h.must(os.Lchown(path, nobodyUID, nobodyUID))
	}
}

// run runs a script in the host's directory, as the test's own user.
func (h *fakeHost) run(script string, env ...string) (output string, ok bool) {
	return h.runAs(nil, script, env)
}

// runAsUser is like run, but never as root.
func (h *fakeHost) runAsUser(script string, env ...string) (output string, ok bool) {
	if os.Geteuid() != 0 {
		return h.runAs(nil, script, env)
	}
	return h.runAs(&syscall.Credential{Uid: nobodyUID, Gid: nobodyUID}, script, env)
}

func (h *fakeHost) runAs(user *syscall.Credential, script string, env []string) (output string, ok bool) {
	cmd := exec.CommandContext(h.t.Context(), "bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir = h.dir
	cmd.Env = append(append(cmd.Env, h.env...), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		h.t.Fatal(err)
	}
	return strings.ReplaceAll(string(out), h.dir, ""), err == nil
}

func checkOutputContains(t *testing.T, output string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(output, part) {
			t.Errorf("the output lacks %q:\n%s", part, output)
		}
	}
}
