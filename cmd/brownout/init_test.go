package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/scaffold"
	"brownout/internal/target/compose/image/imagetest"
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
	for _, e := range scaffold.Examples {
		t.Run(e.Name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			output := brownoutOutputIn(t, dir, "init", "--example", e.Name)
			for name, content := range built[e.Name] {
				if err := os.WriteFile(filepath.Join(dir, name), content, 0o755); err != nil {
					t.Fatal(err)
				}
			}
			source, err := os.ReadFile(filepath.Join(dir, scaffold.DefaultScenarioFile))
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range relativePathPattern.FindAllSubmatch(source, -1) {
				if !console.IsFile(filepath.Join(dir, string(match[1]))) {
					t.Errorf("the scenario uses %s, which init did not write", match[1])
				}
			}
			if e.Conda != nil && !strings.Contains(string(source), "PATH: /opt/"+e.Name+"/bin") {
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

func TestManualQuotesTheGoRaftExample(t *testing.T) {
	e, err := scaffold.FindExample("go-raft", scaffold.DefaultScenarioFile)
	if err != nil {
		t.Fatal(err)
	}
	for file, quote := range map[string]string{
		"raftkv_test.go":      codeBlocks(t, "docs/automate/go-api.md", "go")[0],
		"github-workflow.yml": codeBlocks(t, "docs/automate/ci.md", "yaml")[2],
	} {
		if source, err := e.ReadFile(file); err != nil || !strings.Contains(string(source), quote) {
			t.Errorf("%s (error %v) lacks:\n%s", file, err, quote)
		}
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

var (
	previewLinePattern  = regexp.MustCompile(`(?m)^Preview +\S+ (.*)$`)
	relativePathPattern = regexp.MustCompile(`[ \[]\./([\w.-]+)`)
)
