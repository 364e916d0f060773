package install

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

// fakeGo writes a fake go command to dir/go. The command prints version for "go version", and otherwise runs script.
func fakeGo(t *testing.T, dir, version, script string) string {
	t.Helper()
	path := filepath.Join(dir, "go")
	text := "#!/bin/sh\n[ $1 != version ] || exec echo go version " + version + " linux/amd64\n" + script
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFindGoChoosesANewEnoughToolchain(t *testing.T) {
	t.Setenv("GO", "")
	for _, tt := range []struct {
		name     string
		versions []string
		want     int    // index of the version that findGo must choose
		wantErr  string // expected substring of the error
	}{
		{"first version that is new enough", []string{"go1.19.8", "go1.24.1", "go1.27.0", "go1.27.2"}, 2, ""},
		{"release candidate is older than its release", []string{"go1.27rc1", "go1.100.0"}, 1, ""},
		{"a development version", []string{"broken", "devel go1.28-abcdef"}, 1, ""},
		{"newest version that can switch toolchains", []string{"go1.21.0", "go1.24.1", "go1.19.8"}, 1, ""},
		{"only an old version", []string{"go1.19.8"}, 0, "/go is go1.19.8"},
		{"only a broken command", []string{"broken"}, 0, "/go is not a working Go"},
		{"no go command", nil, 0, "needs Go 1.27.0 or newer, but there is none"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var paths []string
			for _, version := range tt.versions {
				paths = append(paths, fakeGo(t, t.TempDir(), version, ""))
			}
			got, err := findGo(t.Context(), append([]string{"/missing/go"}, paths...), nil)
			if tt.wantErr != "" {
				if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), tt.wantErr) {
					t.Errorf("error %v, want an unsupported one with %q", err, tt.wantErr)
				}
			} else if err != nil || got.path != paths[tt.want] {
				t.Errorf("got %v, %v; want %s", got, err, tt.versions[tt.want])
			}
		})
	}
}

func TestPreferredGoVersionMatchesGoMod(t *testing.T) {
	mod, err := os.ReadFile("../../../go.mod")
	if line := "\ngo " + strings.TrimPrefix(preferredGoVersion, "go") + "\n"; !strings.Contains(string(mod), line) {
		t.Errorf("go.mod lacks %q (%v): update preferredGoVersion", line, err)
	}
}

// The go command is searched for in PATH and then in the home directory. $GO overrides the search.
func TestGoCommandIsSearchedForInPATHBeforeTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	sdk := fakeGo(t, filepath.Join(home, "sdk/go1.27.0/bin"), "go1.27.0", "")
	t.Setenv("HOME", home)
	t.Setenv("PATH", "/first:.:/second")
	t.Setenv("GO", "")
	got := goCandidates()
	if !slices.Equal(got[:2], []string{"/first/go", "/second/go"}) || !slices.Contains(got, sdk) {
		t.Errorf("candidates %q, want those of the PATH and later %s", got, sdk)
	}
	t.Setenv("GO", "/my/go")
	if got := goCandidates(); !slices.Equal(got, []string{"/my/go"}) {
		t.Errorf("with GO set, the candidates are %q", got)
	}
}

func TestBuildErrorNamesOutdatedGoToolchain(t *testing.T) {
	t.Setenv(DirEnv, t.TempDir())
	path := fakeGo(t, t.TempDir(), "go1.22.2", "echo 'go: a@v1 requires go >= 1.25 (running go 1.22.2)'; exit 1")
	t.Setenv("GO", path)
	_, err := etcdRecipe.Build(t.Context(), "", io.Discard)
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), path+" is go1.22.2") {
		t.Errorf("error %v, want an unsupported one that names %s", err, path)
	}
}

// `sudo -E` runs brownout as root with the user's HOME and Go variables.
func TestBuildAsRootLeavesNoRootOwnedFilesInUserHome(t *testing.T) {
	needs.Host(t, needs.Root)
	const nobody = 65534
	home := t.TempDir()
	if err := os.Chown(home, nobody, nobody); err != nil {
		t.Fatal(err)
	}
	// The "program" that this Go builds is the list of directories that a real Go would write to.
	t.Setenv("GO", fakeGo(t, t.TempDir(), "go1.27.0",
		`[ $1 != build ] || echo "$HOME $XDG_CONFIG_HOME $GOCACHE $GOMODCACHE $GOPATH" >"$4"`))
	t.Setenv("HOME", home)
	t.Setenv(DirEnv, "")
	t.Setenv("XDG_CACHE_HOME", "")
	for _, name := range []string{"XDG_CONFIG_HOME", "GOCACHE", "GOMODCACHE", "GOPATH"} {
		t.Setenv(name, filepath.Join(home, "not", "yet", name))
	}
	p, err := etcdRecipe.Build(t.Context(), "", io.Discard)
	if err != nil || !strings.HasPrefix(p.Path, home) {
		t.Fatalf("built %+v, %v; want a program in %s", p, err, home)
	}
	if dirs, err := os.ReadFile(p.Path); err != nil || strings.Contains(string(dirs), home) {
		t.Errorf("Go wrote to the user's directories: %s (%v)", dirs, err)
	}
	err = filepath.Walk(home, func(path string, info fs.FileInfo, err error) error {
		if err == nil && ownerOf(info) != (fileOwner{nobody, nobody}) {
			t.Errorf("%s belongs to %+v", path, ownerOf(info))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
