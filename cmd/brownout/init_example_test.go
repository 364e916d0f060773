package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/dev/doctest"
	"brownout/internal/target/compose/image/imagetest"
)

var (
	previewLinePattern  = regexp.MustCompile(`(?m)^Preview +\S+ (.*)$`)
	relativePathPattern = regexp.MustCompile(`[ \[]\./([\w.-]+)`)
)

// Each example is written into an empty directory, and the dry run that init suggests must accept it.
func TestLiveInitWritesEveryExampleWithTheFilesThatItUses(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	// These stand in for the files that the examples' build commands create.
	image := imagetest.Image{
		Name: "etcd:local", Layers: [][]byte{imagetest.Tar(imagetest.File("usr/local/bin/etcd", nil))},
	}
	shop := imagetest.Image{
		Name: "shop:local", Layers: [][]byte{imagetest.Tar(imagetest.File("usr/local/bin/python3", nil))},
	}
	built := map[string]map[string][]byte{
		"compose": {"images.tar": imagetest.Save(image)}, "shop": {"images.tar": imagetest.Save(shop)},
		"mystore": {"store": nil}, "go-raft": {"raftkv": nil},
	}
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			output := brownoutOutputIn(t, dir, "init", "--example", e.name)
			for name, content := range built[e.name] {
				if err := os.WriteFile(filepath.Join(dir, name), content, 0o755); err != nil {
					t.Fatal(err)
				}
			}
			source, err := os.ReadFile(filepath.Join(dir, defaultScenarioFile))
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range relativePathPattern.FindAllSubmatch(source, -1) {
				if !isFile(filepath.Join(dir, string(match[1]))) {
					t.Errorf("the scenario uses %s, which init did not write", match[1])
				}
			}
			if e.conda != nil && !strings.Contains(string(source), "PATH: /opt/"+e.name+"/bin") {
				t.Errorf("the scenario does not use the directory into which init advises installing:\n%s", output)
			}
			preview := previewLinePattern.FindStringSubmatch(output)
			if preview == nil {
				t.Fatalf("init suggests no dry run:\n%s", output)
			}
			brownoutOutputIn(t, dir, strings.Fields(preview[1])...)
		})
	}
}

// brownoutOutputIn runs brownout in dir and returns its output. The command must succeed.
func brownoutOutputIn(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "brownout", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+t.TempDir())
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
	return string(output)
}

func TestExampleUsesTheNewestInstalledPostgreSQL(t *testing.T) {
	for _, c := range []struct {
		installed []string
		want      string
	}{
		{nil, "15"},
		{[]string{"16/bin/postgres"}, "16"},
		{[]string{"9.6/bin/postgres", "14/bin/postgres", "17/bin/postgres"}, "17"},
		{[]string{"16/bin/postgres", "18/bin/psql"}, "16"},
	} {
		root := fstest.MapFS{}
		for _, file := range c.installed {
			root["usr/lib/postgresql/"+file] = &fstest.MapFile{}
		}
		got := string(useInstalledPostgreSQL([]byte("PATH: "+examplePostgreSQLDir), root))
		if want := "PATH: /usr/lib/postgresql/" + c.want + "/bin"; got != want {
			t.Errorf("with %v: %q, want %q", c.installed, got, want)
		}
	}
}

func TestGeneratedIndexOfExamplesIsUpToDate(t *testing.T) {
	table := doctest.TableHeader("name", "what it shows", "packages")
	for _, e := range examples {
		table += doctest.TableRow(fmt.Sprintf("[%s](%s)", e.name, e.scenario), e.summary, e.requirements())
	}
	doctest.CheckGenerated(t, "../../docs/README.md", "examples", table)
}

// The example is compiled and linted as a part of this module, which proves little unless the versions are the same.
func TestGoRaftExampleRequiresTheSameRaftAsThisModule(t *testing.T) {
	e, err := findExample("go-raft", defaultScenarioFile)
	if err != nil {
		t.Fatal(err)
	}
	shipped, err := e.readFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	own, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}

	for _, module := range []string{"hashicorp/raft", "hashicorp/raft-boltdb/v2"} {
		requirement := regexp.MustCompile(module + ` v\S+`)
		if got, want := requirement.Find(shipped), requirement.Find(own); got == nil || string(got) != string(want) {
			t.Errorf("the example requires %q, want %q", got, want)
		}
	}
}
