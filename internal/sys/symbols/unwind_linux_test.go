package symbols

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

func TestExternalUnwindListsCallersOfSleepingCProgram(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("gcc"))
	if runtime.GOARCH != "amd64" {
		t.Skip("needs amd64")
	}
	const source = `
		#include <unistd.h>
		__attribute__((noinline)) int inner(int n) { volatile char b[300]; return pause() + b[n]; }
		__attribute__((noinline)) int outer(int n) { return inner(n) + 1; }
		int main(int n, char **args) { return outer(n) + 1; }`
	for _, flag := range []string{"-fomit-frame-pointer", "-fno-omit-frame-pointer"} {
		t.Run(flag, func(t *testing.T) {
			program := filepath.Join(t.TempDir(), "sleeper")
			cc := exec.Command("gcc", "-O1", flag, "-o", program, "-xc", "-")
			cc.Stdin = strings.NewReader(source)
			if out, err := cc.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			cmd := exec.CommandContext(t.Context(), program)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cmd.Wait() })
			var call []string
			for ; len(call) == 0 || call[0] != "34"; time.Sleep(time.Millisecond) { // 34 is the pause system call
				b, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", cmd.Process.Pid))
				if err != nil {
					t.Fatal(err)
				}
				call = strings.Fields(string(b))
			}
			sp, _ := strconv.ParseUint(call[7], 0, 64)
			pc, _ := strconv.ParseUint(call[8], 0, 64)
			f := &Symbolizer{binaries: map[string]*elfImage{}, demangled: map[string]string{}}
			got := strings.Join(f.Process(cmd.Process.Pid).Unwind(sp, pc, 20), " ")
			if !strings.Contains(got, " inner outer main ") || !strings.HasSuffix(got, " _start") {
				t.Errorf("stack = %s", got)
			}
		})
	}
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte("\x14\x00\x00\x00\x00\x00\x00\x00\x01zR\x00\x01\x78\x10\x01\x1b\x0c\x07\x08\x90\x01\x00\x00"+
		"\x12\x00\x00\x00\x1c\x00\x00\x00\x00\x00\x00\x00\x10\x00\x00\x00\x00\x41\x0e\x10\x86\x02"), uint64(34))
	f.Fuzz(func(t *testing.T, section []byte, addr uint64) {
		all := parseFrames(section, 0)
		covered := false
		for _, e := range all {
			covered = covered || (e.start <= addr && addr < e.end)
		}
		if _, found := all.ruleAt(addr); found && !covered {
			t.Errorf("a rule for %#x, which is in no function", addr)
		}
	})
}
