package install

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

func TestNewestVersionMatchingAPrefixIsSelected(t *testing.T) {
	all := []string{"3.5.36", "3.6.17", "3.6.9", "3.8.0-alpha.0", "3.8.0-rc.0"}
	for _, tt := range []struct{ wanted, want string }{
		{"", "3.8.0-rc.0"},
		{"latest", "3.8.0-rc.0"},
		{"3", "3.8.0-rc.0"},
		{"3.6", "3.6.17"},
		{"3.6.9", "3.6.9"},
		{"3.6.1", ""}, // 3.6.1 must not match 3.6.17.
		{"4", ""},
	} {
		if got := newestMatching(all, tt.wanted); got != tt.want {
			t.Errorf("newest of %v for %q = %q, want %q", all, tt.wanted, got, tt.want)
		}
	}
	if compareVersions("3.8.0", "3.8.0-rc.0") <= 0 || compareVersions("3.10.0", "3.9.9") <= 0 ||
		compareVersions("1.0.0", "1.0.0") != 0 {
		t.Error("versions are ordered otherwise than they were released")
	}
}

var etcdRecipe = Recipe{Name: "etcd", Program: "etcd", KnownVersions: []string{"3.5.36", "3.6.17", "3.7.4"}}

func TestResolveVersionErrorListsKnownVersions(t *testing.T) {
	r := etcdRecipe
	if v, err := r.resolveVersion("3.4.1"); v != "3.4.1" || err != nil {
		t.Errorf("a full version is %q, %v", v, err)
	}
	for _, wrong := range []string{"3.4", "v3.6.17", "3.6.17/../..", "newest"} {
		if v, err := r.resolveVersion(wrong); err == nil || !strings.Contains(err.Error(), "3.6.17") {
			t.Errorf("%q is %q, %v; want an error that names known versions", wrong, v, err)
		}
	}
}

// setUpBuiltPrograms creates a directory of built programs that holds the given files, and points PATH at an empty
// directory.
func setUpBuiltPrograms(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(dir, f), []byte("#!/bin/sh\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv(DirEnv, dir)
	t.Setenv("PATH", t.TempDir())
	return dir
}

func TestFindReturnsNewestBuiltVersion(t *testing.T) {
	dir := setUpBuiltPrograms(t, "etcd-3.5.36", "etcd-3.6.17", "etcd-3.6.9", "etcd-notes", "other-3.9.9")
	for _, tt := range []struct{ wanted, want string }{{"", "3.6.17"}, {"latest", "3.6.17"}, {"3.5", "3.5.36"}, {"3.6.9", "3.6.9"}} {
		path, found, err := etcdRecipe.Find(tt.wanted)
		if err != nil || found != tt.want || path != filepath.Join(dir, "etcd-"+tt.want) {
			t.Errorf("etcd %q is %s in %s, %v; want %s", tt.wanted, found, path, err, tt.want)
		}
	}
	_, _, err := etcdRecipe.Find("3.7")
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "brownout target build etcd@3.7") ||
		!strings.Contains(err.Error(), "3.6.17, 3.6.9, 3.5.36") {
		t.Errorf("without a version that is wanted: %v", err)
	}
}

func TestFindFallsBackToProgramOnPATH(t *testing.T) {
	setUpBuiltPrograms(t, "etcd-3.6.17")
	t.Setenv("PATH", t.TempDir())
	installed := filepath.Join(os.Getenv("PATH"), "etcd")
	if err := os.WriteFile(installed, []byte("#!/bin/sh\necho etcd Version: 3.5.16\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if path, found, err := etcdRecipe.Find("3.5"); path != installed || found != "3.5.16" || err != nil {
		t.Errorf("the installed one is %s in %s, %v", found, path, err)
	}
	if path, _, err := etcdRecipe.Find(""); path == installed || err != nil {
		t.Errorf("a built program comes first, not %s, %v", path, err)
	}
	if _, _, err := etcdRecipe.Find("3.7"); err == nil || !strings.Contains(err.Error(), "3.5.16 in "+installed) {
		t.Errorf("of another version: %v", err)
	}
}

func TestFindRejectsProgramForOtherArchitecture(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("programs of targets are Linux'")
	}
	dir := setUpBuiltPrograms(t)
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	self[0x12] ^= 0xff // Change the e_machine field of the ELF header.
	if err := os.WriteFile(filepath.Join(dir, "etcd-3.6.17"), self, 0o755); err != nil {
		t.Fatal(err)
	}
	if _, _, err := etcdRecipe.Find(""); !errors.Is(err, errors.ErrUnsupported) ||
		!strings.Contains(err.Error(), runtime.GOARCH) {
		t.Errorf("another machine's program: %v", err)
	}
}

// newFileProxy creates a file-based module proxy that serves one version of one program, and returns its URL.
func newFileProxy(t *testing.T, module, version, source string) string {
	t.Helper()
	dir := t.TempDir()
	versions := filepath.Join(dir, module, "@v")
	if err := os.MkdirAll(versions, 0o755); err != nil {
		t.Fatal(err)
	}
	mod := "module " + module + "\n"
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for name, text := range map[string]string{"go.mod": mod, "main.go": source} {
		w, err := z.Create(module + "@" + version + "/" + name)
		if err == nil {
			_, err = io.WriteString(w, text)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"list": version, version + ".info": `{"Version":"` + version + `"}`, version + ".mod": mod, version + ".zip": b.String()} {
		if err := os.WriteFile(filepath.Join(versions, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return "file://" + dir
}

func TestLiveBuildCompilesFromModuleProxyAndReusesTheResult(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the go command")
	}
	tool, err := findGo(t.Context(), goCandidates(), goEnv())
	needs.Supported(t, err)
	const module = "example.com/store"
	store := Recipe{Name: "store", Program: "stored", Package: module, KnownVersions: []string{"1.2.3"}}
	dir := filepath.Join(t.TempDir(), "targets")
	t.Setenv(DirEnv, dir)
	t.Setenv("GOMODCACHE", filepath.Join(t.TempDir(), "mod"))
	// The module cache is read-only, so the go command must remove it.
	t.Cleanup(func() { _ = exec.Command(tool.path, "clean", "-modcache").Run() })
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GOPROXY", "off")
	if _, err := store.Build(t.Context(), "", io.Discard); !errors.Is(err, errors.ErrUnsupported) ||
		!strings.Contains(err.Error(), "module proxy") {
		t.Errorf("without a module proxy: %v", err)
	}
	t.Setenv("GOPROXY", newFileProxy(t, module, "v1.2.3", "package main\n\nfunc main() { println(\"store 1.2.3\") }\n"))
	if _, err := store.Build(t.Context(), "1.2.4", io.Discard); err == nil || errors.Is(err, errors.ErrUnsupported) ||
		!strings.Contains(err.Error(), "known to work: 1.2.3") {
		t.Errorf("a version that does not exist: %v", err)
	}
	want := Program{"store", "1.2.3", filepath.Join(dir, "store-1.2.3")}
	for _, version := range []string{"1.2", "1.2.3"} { // The second build must succeed without a proxy.
		if p, err := store.Build(t.Context(), version, io.Discard); p != want || err != nil {
			t.Fatalf("build: %+v, %v; want %+v", p, err, want)
		}
		t.Setenv("GOPROXY", "off")
	}
	if left, err := os.ReadDir(dir); len(left) != 1 || err != nil {
		t.Errorf("beside the program is something else: %v, %v", left, err)
	}
	if path, version, err := store.Find(""); path != want.Path || version != "1.2.3" || err != nil {
		t.Errorf("found %s in %s, %v", version, path, err)
	}
}

func TestBuildErrorExplainsModuleProxyFailures(t *testing.T) {
	for _, tt := range []struct {
		name, out string
		want      string
		unreached bool
	}{
		{"no such version", "go: downloading a v1\ngo: a/b@v9: reading https://x/a/b/@v/v9.info: 404 Not Found\n\tserver response: not found\n", "the module proxy has no such version: a/b@v9: reading https://x/a/b/@v/v9.info: 404 Not Found; server response: not found", false},
		{"no network", "go: a/b@v1: Get \"https://x/a\": dial tcp: lookup x: no such host\n", "the module proxy cannot be reached: a/b@v1: Get \"https://x/a\": dial tcp: lookup x: no such host", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := &goError{summarizeOutput(tt.out), errors.New("exit status 1")}
			if err.Error() != tt.want || errors.Is(err, errors.ErrUnsupported) != tt.unreached {
				t.Errorf("got %q, unreached %v", err, !tt.unreached)
			}
		})
	}
}

// brownout runs as root, but the user who invoked sudo built the program.
func TestSearchDirsIncludesSudoUserCache(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(DirEnv, "")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("SUDO_USER", me.Username)
	if got, want := searchDirs(), filepath.Join(me.HomeDir, ".cache", "brownout", "targets"); len(got) != 2 ||
		got[1] != want {
		t.Errorf("programs are looked for in %v, want %s, too", got, want)
	}
}
