package brownouttest

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	protocolVersion = 1
	binaryVariable  = "BROWNOUT_BINARY"
	exitUnsupported = 5
)

// A job tells "brownout _gotest" what to run.
type job struct {
	Version   int      `json:"version"`
	Scenario  string   `json:"scenario"`
	Set       []string `json:"set"`
	Dir       string   `json:"dir"`
	Reproduce string   `json:"reproduce"`
	Socket    string   `json:"socket"`  // if set, the test steers the run, and listens here for the agent
	Timeout   string   `json:"timeout"` // that of go test
}

// A process is a brownout command that runs one job.
type process struct {
	job    job
	cmd    *exec.Cmd
	output bytes.Buffer
	done   chan struct{} // closed when cmd has exited and output is complete
}

func startProcess(t testing.TB, command []string, j job) *process {
	t.Helper()
	j.Version = protocolVersion
	j.Dir = newRunDir(t)
	j.Reproduce = reproduceCommand(t.Name())
	j.Timeout = testFlag("timeout")
	watchFiles(j.Scenario)

	p := &process{job: j, cmd: exec.Command(command[0], append(command[1:], "_gotest")...), done: make(chan struct{})}
	p.cmd.Stdout = &p.output
	p.cmd.Stderr = &p.output
	p.cmd.WaitDelay = 10 * time.Second

	// brownout ends the run when its input is closed, as happens when the test's process dies.
	input, err := p.cmd.StdinPipe()
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatalf("start brownout: %v", err)
	}
	go func() {
		defer close(p.done)
		_ = json.NewEncoder(input).Encode(j) // fails only if brownout has exited
		_ = p.cmd.Wait()                     // awaitResult reads the exit code
	}()
	t.Cleanup(func() {
		input.Close()
		<-p.done
	})
	return p
}

// watchFiles makes go test discard its cached result when a scenario changes, or a file that it names, such as the
// store's program. go test notes each file of the module that a test examines.
func watchFiles(scenario string) {
	dir := filepath.Dir(scenario)
	text, err := os.ReadFile(scenario)
	if err != nil { // It is the text of a scenario, or the name of a built-in one.
		dir = "."
		text = []byte(scenario)
	}

	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\r\n\"',=@[]{}", r) }
	for _, word := range strings.FieldsFunc(string(text), isSeparator) {
		if !filepath.IsAbs(word) {
			word = filepath.Join(dir, word)
		}
		_, _ = os.Stat(word)
	}
}

// awaitResult waits for the run, and logs its short result. It ends the test unless the run has a verdict.
func (p *process) awaitResult(t testing.TB) Result {
	t.Helper()
	<-p.done
	output := strings.TrimSpace(p.output.String())
	exitCode := p.cmd.ProcessState.ExitCode()
	if exitCode == exitUnsupported {
		skipUnlessRequired(t, output)
	}

	data, err := os.ReadFile(filepath.Join(p.job.Dir, "result.json"))
	isVerdict := slices.Contains([]int{0, 1, 3, 4}, exitCode)
	if err != nil || !isVerdict {
		t.Fatalf("%s gave no verdict (%v):\n%s\nTo repeat the test: %s", p.cmd, p.cmd.ProcessState, output, p.job.Reproduce)
	}
	t.Logf("\n%s", output)

	r := Result{JSON: data, Dir: p.job.Dir}
	if err := json.Unmarshal(data, &r); err != nil {
		t.Fatalf("read the result in %s: %v", r.Dir, err)
	}
	return r
}

// findCommand returns the command that starts brownout, as root if possible. Without root, brownout still validates
// the scenario.
func findCommand(t testing.TB) []string {
	t.Helper()
	if runtime.GOOS != "linux" {
		skipUnlessRequired(t, "brownout needs Linux: run this test in a virtual machine or a privileged container")
	}

	binary := findBinary(t)
	if os.Geteuid() != 0 && exec.Command("sudo", "-n", binary, "version").Run() == nil {
		return []string{"sudo", "-n", binary}
	}
	return []string{binary}
}

func findBinary(t testing.TB) string {
	t.Helper()
	if name := os.Getenv(binaryVariable); name != "" {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Fatalf("%s: %v; set it to the absolute path of brownout", binaryVariable, err)
		}
		return path
	}

	// On some distributions, the PATH that sudo sets lacks /usr/local/bin.
	for _, name := range []string{"brownout", "/usr/local/bin/brownout"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	skipUnlessRequired(t, "brownout is not in PATH. Install it in /usr/local/bin, or set "+binaryVariable+", as in:\n"+
		"  go test -exec 'sudo env "+binaryVariable+"=/path/to/brownout' ./...")
	return ""
}

// skipUnlessRequired ends a test that this host cannot run.
func skipUnlessRequired(t testing.TB, why string) {
	t.Helper()
	required := strings.Fields(strings.ReplaceAll(os.Getenv("BROWNOUT_REQUIRE"), ",", " "))
	if slices.Contains(required, "root") {
		t.Fatalf("BROWNOUT_REQUIRE=root forbids skipping this test: %s", why)
	}
	t.Skip(why)
}
