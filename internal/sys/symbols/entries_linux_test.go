package symbols

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/uprobe"
)

func TestExternalUprobesCountEachGoFunctionCallOnce(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("go"), needs.Program("gcc"))
	needs.Supported(t, uprobe.Probe())
	for name, flags := range map[string][]string{
		"stripped, C first": {"-ldflags=-s -w -linkmode external"},
		"not optimized":     {"-ldflags=-w", "-gcflags=-N -l"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "calls")
			build := exec.Command("go", append(append([]string{"build", "-o", file}, flags...), "./testdata/calls")...)
			build.Env = append(os.Environ(), "CGO_ENABLED=1")
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			checkUprobeCallCounts(t, file, name != "not optimized")
		})
	}
}

// checkUprobeCallCounts runs a build of testdata/calls with a uprobe at the entry of each function, and checks the
// number of calls that each uprobe counts.
func checkUprobeCallCounts(t *testing.T, file string, inlines bool) {
	cmd := exec.CommandContext(t.Context(), file)
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read([]byte{0}); err != nil {
		t.Fatal(err)
	}
	p := new(ProgramCache).MappedBy(cmd.Process.Pid)[0]
	want := map[string]int{
		"main.small": 3, "main.large": 3, "main.leaf": 3, "value.Wrapped": 3, "value.Tiny": 3, "main.generic": 3,
		"main.inlined": 3, "main.never": 0,
	}
	if inlines {
		delete(want, "main.inlined")
		if _, err := p.Entries("main.inlined"); err == nil || !strings.Contains(err.Error(), "into main.main") {
			t.Errorf("a function with inlined calls: %v, want a refusal that names the caller", err)
		}
	}
	traps := map[string]*uprobe.Trap{}
	for name := range want {
		entries, err := p.Entries(name)
		if len(entries) == 0 {
			t.Errorf("%s has no entry: %v", name, err)
		}
		var sites []uprobe.Site
		for _, e := range entries {
			sites = append(sites, uprobe.Site{Path: p.Path(), Offset: e.Offset})
		}
		if traps[name], err = uprobe.StopAtNthHit(cmd.Process.Pid, sites, 1000, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
		t.Error(err)
	}
	var wg sync.WaitGroup
	for name, trap := range traps {
		wg.Go(func() {
			if got := trap.Close(); got != want[name] {
				t.Errorf("%s: counted %d calls, want %d", name, got, want[name])
			}
		})
	}
	wg.Wait()
}

// FuzzGoTable checks that a function's probe address is inside that function, even if the pclntab is damaged.
func FuzzGoTable(f *testing.F) {
	for _, version := range []byte{0xfb, 0xfa, 0xf0, 0xf1} {
		f.Add(append([]byte{version, 0xff, 0xff, 0xff, 0, 0, 1, 8, 2}, make([]byte, 120)...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		table := parseGoTable(data)
		if table == nil {
			return
		}
		all := table.functions()
		if table.callBytes != 0 {
			table.readInlined(all, data)
		}
		for _, fn := range all {
			if fn.probeAddr != fn.start && fn.probeAddr >= fn.end {
				t.Errorf("%+v", fn)
			}
		}
	})
}
