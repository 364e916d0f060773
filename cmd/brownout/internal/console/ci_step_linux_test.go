package console

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stepCommandVariable makes the test binary act as a step's command. Its value is how long it waits for an interrupt.
const stepCommandVariable = "STEP_COMMAND_WAITS"

func actAsStepCommand(patience string) {
	limit, _ := time.ParseDuration(patience) // the test wrote it
	ctx := InterruptibleContext()
	fmt.Println("started")

	select {
	case <-ctx.Done():
		fmt.Println("interrupted")
	case <-time.After(limit):
		fmt.Println("survived")
	}
}

func TestCommandEndsWithTheShellOfItsGitHubStep(t *testing.T) {
	if patience := os.Getenv(stepCommandVariable); patience != "" {
		actAsStepCommand(patience)
		return
	}

	const command = `"$0" -test.run ^TestCommandEndsWithTheShellOfItsGitHubStep$`
	const inStep, elsewhere = "GITHUB_OUTPUT=outputs", "CI=true"
	for _, tt := range []struct{ name, variable, script, want string }{
		{"direct command", inStep, command + "; true", "interrupted"},
		{"launcher that drops the variable", inStep, `env -u GITHUB_OUTPUT timeout 1h ` + command + "; true", "interrupted"},
		{"background command", inStep, command + " & wait", "survived"},
		{"no GitHub step", elsewhere, command + "; true", "survived"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			patience := map[string]time.Duration{"interrupted": time.Minute, "survived": 4 * stepPollInterval}[tt.want]
			shell, output := startDetachedShell(t, tt.script, tt.variable, stepCommandVariable+"="+patience.String())

			if line, err := output.ReadString('\n'); line != "started\n" {
				t.Fatalf("the command printed %q, %v", line, err)
			}
			if err := syscall.Kill(shell, syscall.SIGTERM); err != nil && tt.want == "interrupted" {
				t.Fatal(err)
			}

			if rest, err := io.ReadAll(output); !strings.HasPrefix(string(rest), tt.want) {
				t.Errorf("the command printed %q, %v; want %q", rest, err, tt.want)
			}
		})
	}
}

// startDetachedShell runs a script in a shell that is no descendant of this test, which may itself run in a GitHub
// step. The script's $0 is the test binary.
func startDetachedShell(t *testing.T, script string, env ...string) (pid int, output *bufio.Reader) {
	stdout, stdoutEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stdout.Close() })
	defer stdoutEnd.Close()

	// The shell goes on when its input is closed, which is after setsid has exited.
	cmd := exec.CommandContext(t.Context(), "env", "--default-signal=INT", "setsid", "--fork",
		"sh", "-c", "echo $$; read -r line; "+script, os.Args[0])
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"))
	cmd.Stdout = stdoutEnd
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}

	output = bufio.NewReader(stdout)
	if _, err := fmt.Fscanln(output, &pid); err != nil {
		t.Fatal(err)
	}
	return pid, output
}
