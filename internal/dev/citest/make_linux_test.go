package citest

import (
	"regexp"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

func TestMakeSelectsAGoToolchainThatIsNewEnough(t *testing.T) {
	const (
		onPath = "usr/local/bin"
		inHome = "home/sdk/go1/bin"
		build  = "make -C clone build && clone/bin/brownout version"
	)
	for _, tt := range []struct {
		name      string
		installed map[string]string
		script    string
		fails     bool
		want      string
	}{
		{"Go on the PATH is preferred", map[string]string{onPath: requiredGoVersion, inHome: "2.0.0"}, build, false, "go" + requiredGoVersion},
		{"Go on the PATH is too old", map[string]string{onPath: "1.19.8", inHome: "1.1000"}, build, false, "go1.1000"},
		{
			"recipes use the selected Go",
			map[string]string{onPath: "1.19.8", inHome: requiredGoVersion},
			`make -C clone --eval 'which: ; @go version' which`, false, "go" + requiredGoVersion,
		},
		{
			"build script selects Go without make",
			map[string]string{onPath: "1.19.8", inHome: requiredGoVersion},
			"clone/.ci/build ./out . && ./out version", false, "go" + requiredGoVersion,
		},
		{
			"older Go that can switch toolchains",
			map[string]string{onPath: "1.21.0"},
			"export GOTOOLCHAIN=auto SWITCHES_TO=2.0.0; " + build, false, "go2.0.0",
		},
		{
			"GO variable overrides the PATH",
			map[string]string{onPath: requiredGoVersion, "my": "2.0.0"},
			"export GO=$HOST/my/go; " + build, false, "go2.0.0",
		},
		{
			"GO variable names a version that is too old",
			map[string]string{onPath: requiredGoVersion, "my": "1.19.8"},
			"make -C clone build GO=$HOST/my/go", true, "/my/go is Go 1.19.8",
		},
		{
			"no installed Go is new enough",
			map[string]string{onPath: "1.999rc1", inHome: "1.999.0"},
			build, true, "needs Go " + requiredGoVersion + " or newer, but:\n  /usr/local/bin/go is Go 1.999rc1",
		},
		{"help and clean work without Go", nil, "make -C clone && make -C clone help clean", false, "one static binary"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			h := newFakeHost(t)
			h.copyBuildFiles("clone")
			for dir, version := range tt.installed {
				h.installFakeGo(dir, version)
			}
			h.chownToUser()
			output, ok := h.runAsUser(tt.script)
			if ok == tt.fails {
				t.Errorf("success is %v:\n%s", ok, output)
			}
			checkOutputContains(t, output, tt.want)
		})
	}
}

// The test runs make as `sudo -E` does: as root, but with the user's HOME and Go variables.
func TestMakeAsRootLeavesNoRootOwnedFiles(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	h := newFakeHost(t)
	h.copyBuildFiles("home/clone")
	h.installFakeGo("home/sdk/go1/bin", requiredGoVersion)
	h.chownToUser()
	const commit = `cd home/clone; git init -q; git add .; git -c user.name=a -c user.email=a@b commit -qm a
		git tag v1.2.3; touch -d 2020-01-01 Makefile` // touch makes git rewrite its index
	if output, ok := h.runAsUser(commit); !ok {
		t.Fatal(output)
	}
	output, _ := h.run("make -C home/clone build; home/clone/bin/brownout version",
		"GOCACHE="+h.path("home/cache"), "XDG_CONFIG_HOME="+h.path("home/config"))
	checkOutputContains(t, output, "v1.2.3 amd64")
	if output, ok := h.run(`make -C home/clone --eval 'fail: ; mkdir dist && touch dist/a && false' fail`); ok {
		t.Errorf("a recipe's failure was lost:\n%s", output)
	}
	for path, uid := range h.fileOwners("home") {
		if uid != nobodyUID {
			t.Errorf("%s belongs to user %d", path, uid)
		}
	}
}

func TestInstallWarnsIfBinaryIsNotOnSudoPath(t *testing.T) {
	t.Parallel()
	h := newFakeHost(t)
	h.copyBuildFiles("clone")
	h.installFakeGo("usr/local/bin", requiredGoVersion)
	h.chownToUser()
	for args, want := range map[string]bool{
		"SECURE_PATH=/nowhere:$HOST/usr/local/bin": false,
		"SECURE_PATH=/nowhere":                     true,
		"SECURE_PATH=/nowhere DESTDIR=$HOST/stage": false,
	} {
		output, ok := h.runAsUser("make -C clone install PREFIX=$HOST/usr/local " + args)
		got := strings.Contains(output, "sudo ln -sf /usr/local/bin/brownout /usr/bin/brownout")
		if !ok || got != want {
			t.Errorf("%s: success %v, remedy %v, want %v:\n%s", args, ok, got, want, output)
		}
	}
}

func TestMakeDemoNamesAMissingPrivilegeBeforeItCompiles(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("setpriv"))
	t.Parallel()
	dockerLine := regexp.MustCompile(`docker run .* make demo`).FindString(readRepoFile(t, "README.md"))
	if dockerLine == "" {
		t.Fatal("README.md has no docker run line for the demo")
	}
	h := newFakeHost(t)
	h.copyBuildFiles("clone")
	h.installFakeGo("usr/local/bin", requiredGoVersion)
	h.chownToUser()

	for _, tt := range []struct{ dropFlags, why, command string }{
		{"--reuid=65534", "not running as root", "sudo make demo"},
		{"--bounding-set=-sys_admin,-sys_ptrace", "without CAP_SYS_ADMIN, CAP_SYS_PTRACE", dockerLine},
		{"--reuid=65534 --bounding-set=-net_admin", "not running as root", dockerLine},
	} {
		output, ok := h.run("setpriv " + tt.dropFlags + " make -C clone demo")
		checkOutputContains(t, output, tt.why+"\n", " "+tt.command+"\n")
		if ok || h.read("clone/bin/brownout") != "" {
			t.Errorf("%s: make succeeded or compiled:\n%s", tt.dropFlags, output)
		}
	}

	if output, ok := h.run("make -C clone demo"); !ok || h.read("clone/bin/brownout") == "" {
		t.Errorf("with all privileges, make failed or compiled nothing:\n%s", output)
	}
}
