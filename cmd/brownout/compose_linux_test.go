package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"brownout/cmd/brownout/internal/scaffold"
	"brownout/internal/dev/needs"
	"brownout/internal/dev/treetest"
	"brownout/internal/run"
	"brownout/internal/target/compose/image"
	"brownout/internal/target/compose/image/imagetest"
	"brownout/internal/target/etcd"
	"brownout/internal/target/program"
)

// copyComposeExample copies docs/examples/compose into a temporary directory and adds an image archive. files maps each
// path in the image to the host file to copy.
func copyComposeExample(t *testing.T, files map[string]string) (dir string) {
	dir = t.TempDir()
	if err := os.CopyFS(dir, treetest.DirFS("../../docs/examples/compose")); err != nil {
		t.Fatal(err)
	}
	var entries []imagetest.Entry
	for name, from := range files {
		content, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, imagetest.File(name, content))
	}
	saved := imagetest.Save(imagetest.Image{
		Name: "etcd:local", Config: v1.Config{User: "1001"},
		Layers: [][]byte{imagetest.Tar(entries...)},
	})
	if err := os.WriteFile(filepath.Join(dir, "images.tar"), saved, 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// brownoutWithImageCache runs the CLI in dir, with an image cache that is private to the test.
func brownoutWithImageCache(t *testing.T, dir string, args ...string) (stdout, stderr string, code int) {
	var out, errOut strings.Builder
	cmd := newCLICommand(t.Context(), dir, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Environ(), image.DirEnv+"="+filepath.Join(dir, "cache")), &out, &errOut
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

// runComposeExample runs the example on an image of the installed etcd, and checks what holds at any speed.
func runComposeExample(t *testing.T, killed string) run.Result {
	var binary string
	needs.Host(t, needs.Root, needs.Need{Name: "etcd", External: true, Probe: func() error {
		path, version, err := etcd.Recipe.Find("")
		if err != nil {
			return err
		}
		binary = path
		return needs.CheckMinVersion(path, version, "3.5")
	}})
	files := map[string]string{"usr/local/bin/etcd": binary}
	libraries, err := program.InspectBinary(binary)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range libraries {
		files[l] = l
	}
	dir := copyComposeExample(t, files)
	stdout, stderr, _ := brownoutWithImageCache(t, dir, "run", "scenario.yaml", "-o", "json", "--out", "out",
		"--set", "workload.load.rate=50/s", "--set", "timeline.baseline=1s", "--no-stacks",
		"--set", "timeline.faults[1].process.kill.on="+killed)
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	if len(res.Faults) != 2 {
		t.Fatalf("%s: %s\n%s", res.Verdict, res.Why, stderr)
	}
	for _, f := range res.Faults {
		if len(f.Nodes) != 1 || !slices.Contains([]string{"etcd1", "etcd2", "etcd3"}, f.Nodes[0]) {
			t.Errorf("%s was on %v, want one of the services", f.Kind, f.Nodes)
		}
	}
	checkMeasuredAtLeast(t, res.Faults[0], "node_hits", 1)
	if n := strings.Count(stderr, "ports is ignored"); n != 1 {
		t.Errorf("%d warnings about ports:\n%s", n, stderr)
	}
	for _, name := range []string{"compose.yaml", "images.tar", "cache"} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	runs, _ := filepath.Glob(filepath.Join(dir, "out", "*", "plan.json"))
	runs = append(runs, filepath.Join(dir, "out", "plan.json"))
	if _, stderr, code := brownoutWithImageCache(t, dir, "check", filepath.Dir(runs[0])); code != res.ExitCode {
		t.Errorf("without the compose file, check exits with %d, want %d\n%s", code, res.ExitCode, stderr)
	}
	return res
}

func TestExternalDockerComposeExampleRunsOnEtcd(t *testing.T) {
	t.Parallel()
	runComposeExample(t, "etcd1") // on a busy host, no node may report the leader in time
}

func TestAccuracyDockerComposeExamplePassesOnEtcd(t *testing.T) {
	needs.QuietHost(t)
	checkPassed(t, runComposeExample(t, "leader"))
}

func TestInitGeneratesValidScenarioFromComposeFile(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	dir := copyComposeExample(t, nil)
	if _, stderr, code := brownoutWithImageCache(t, dir, "init", "sub/new.yaml", "--compose",
		"compose.yaml"); code != 0 {
		t.Fatal(stderr)
	}
	stdout, stderr, code := brownoutWithImageCache(t, dir, "run", "sub/new.yaml", "--dry-run", "-o", "text")
	if code != 0 || !strings.Contains(stdout, "grpc-proxy") {
		t.Errorf("the dry run exits with %d:\n%s%s", code, stdout, stderr)
	}
	if unpacked, _ := filepath.Glob(filepath.Join(dir, "cache", "*", "rootfs")); unpacked != nil {
		t.Errorf("the dry run unpacked %v", unpacked)
	}
	_, stderr, code = brownoutWithImageCache(t, dir, "run", "scenario.yaml", "--dry-run",
		"--set", "timeline.faults[0].disk.delay.on=proxy")
	if code != 0 {
		t.Errorf("a disk fault without a volume exits with %d:\n%s", code, stderr)
	}
	stdout, _, _ = brownoutWithImageCache(t, dir, "init", "other.yaml", "--compose", "compose.yaml", "--images",
		"absent.tar")
	if !strings.Contains(stdout, "docker save -o absent.tar etcd:local") {
		t.Errorf("init without images prints:\n%s", stdout)
	}
}

func TestCheckedWriteThatInitSuggestsIsValid(t *testing.T) {
	t.Parallel()
	dir := copyComposeExample(t, nil)
	const services = `services: {db: {image: "etcd:local", command: mongod}, ` +
		`web: {image: "etcd:local", command: nginx, ports: [80]}}`
	if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(services), 0o644); err != nil {
		t.Fatal(err)
	}
	_, notes, _ := brownoutWithImageCache(t, dir, "init", "new.yaml", "--compose", ".")
	file := filepath.Join(dir, "new.yaml")
	source, _ := os.ReadFile(file) // without the file, the dry run fails
	for _, line := range scaffold.CheckedWriteLines {
		source = []byte(strings.Replace(string(source), "# "+line, line, 1))
	}
	if err := os.WriteFile(file, source, 0o644); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := brownoutWithImageCache(t, dir, "run", "new.yaml", "--dry-run", "-o", "text")
	if code != 0 || !strings.Contains(stdout, "order is read back") ||
		!strings.Contains(notes, scaffold.CheckedWriteLines[1]) {
		t.Errorf("exit code %d:\n%s%s%s", code, notes, stdout, stderr)
	}
}

func TestLiveInitFromComposeFileDetectsDatabasePorts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	const service = `{image: "etcd:local", command: `
	for _, c := range [][2]string{
		{`db: ` + service + `redis-server --port 7001}`, "port 7001"},
		{`db: ` + service + `mysqld}`, "port 3306"},
		{`db: ` + service + `postgres, environment: {POSTGRES_PASSWORD: example}}`, "port 5432"},
		{`db: ` + service + `mongod}, web: {image: "etcd:local", command: nginx, ports: [80]}`, "port 27017"},
	} {
		dir := copyComposeExample(t, nil)
		for name, text := range map[string]string{
			"compose.yaml": "services: {db: {image: absent}}", "compose.override.yaml": "services: {" + c[0] + "}",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		_, notes, _ := brownoutWithImageCache(t, dir, "init", "new.yaml", "--compose", ".")
		stdout, stderr, code := brownoutWithImageCache(t, dir, "run", "new.yaml", "--dry-run", "-o", "text")
		if code != 0 || !strings.Contains(stdout, c[1]) || !strings.Contains(notes, "compose.override.yaml") {
			t.Errorf("%s: exit code %d, want 0 and %s:\n%s%s%s", c[0], code, c[1], notes, stdout, stderr)
		}
	}
}
