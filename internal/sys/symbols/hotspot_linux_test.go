package symbols

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/proc"
)

// In the program, main is interpreted, serve is compiled, and reserve is inlined into serve. The program ends after
// two minutes, in case the test is killed.
const javaProgram = `class Shop {
	static void reserve(int i) { java.util.concurrent.locks.LockSupport.parkNanos(i < 0 ? 120_000_000_000L : 0); }
	static void serve(int i) { reserve(i); }
	public static void main(String[] args) {
		for (int i = 0; i < 2000; i++) serve(i);
		System.out.println("compiled");
		serve(-1);
	}
}`

func TestExternalUnwindNamesInterpretedCompiledAndInlinedJavaMethods(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("java"), needs.Program("javac"))
	if runtime.GOARCH != "amd64" {
		t.Skip("needs amd64: stacks are not unwound on other architectures")
	}
	dir := t.TempDir()
	source := filepath.Join(dir, "Shop.java")
	if err := os.WriteFile(source, []byte(javaProgram), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "javac", source).CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), "java", "-Xbatch", "-XX:-UsePerfData", "-cp", dir, "Shop")
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	p := NewSymbolizer().Process(cmd.Process.Pid)
	p.RefreshGeneratedNames()
	want := []string{"Shop.reserve", "Shop.serve", "Shop.main"}
	var stacks [][]string
	for until := time.Now().Add(10 * time.Second); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
		stacks = applicationStacks(p, cmd.Process.Pid)
		if slices.ContainsFunc(stacks, func(got []string) bool { return slices.Equal(got, want) }) {
			return
		}
	}
	t.Errorf("the threads are in %q, want one in %q", stacks, want)
}

// applicationStacks returns the application's functions on the stack of each sleeping thread.
func applicationStacks(p *Process, pid int) (stacks [][]string) {
	tids, _ := proc.Threads(pid)
	for _, tid := range tids {
		call, _ := os.ReadFile(p.dir + "/task/" + strconv.Itoa(tid) + "/syscall")
		if words := strings.Fields(string(call)); len(words) > 2 {
			sp, _ := strconv.ParseUint(words[len(words)-2], 0, 64)
			pc, _ := strconv.ParseUint(words[len(words)-1], 0, 64)
			stacks = append(stacks, slices.DeleteFunc(p.Unwind(sp, pc, 64),
				func(name string) bool { return p.Origin(name) != FromApplication }))
		}
	}
	return stacks
}
