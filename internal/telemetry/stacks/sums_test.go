package stacks

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
	"brownout/internal/sys/symbols"
)

func TestRareStackTracesAreMergedWithoutChangingTheTotalTime(t *testing.T) {
	got := foldStacks(map[string]int64{
		"main;do_fsync": 50, "main;tcp_recvmsg": 20, "main;sk_wait_data": 10, "work;ep_poll": 300, "rest;ep_poll": 100,
	}, false, 1, originByPrefix)
	want := []run.Stack{
		{Frames: "[idle];ep_poll", NS: 400, Origins: "rr"},
		{Frames: "main;do_fsync", NS: 50, Origins: "rr"},
		{Frames: "[other];[network]", NS: 30, Origins: "rr"},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("fold (-want +got):\n%s", d)
	}
	for i, kind := range []string{run.StackIdle, run.StackFsync, run.StackNetwork} {
		if k := run.StackKind(got[i].Frames, false); k != kind {
			t.Errorf("%s is %s after folding, want %s", got[i].Frames, k, kind)
		}
	}
}

// originByPrefix takes the functions whose names begin with "app." and "lib." for those of the application and of a
// library.
func originByPrefix(name string) symbols.Origin {
	prefix, _, _ := strings.Cut(name, ".")
	return map[string]symbols.Origin{"app": symbols.FromApplication, "lib": symbols.FromLibrary}[prefix]
}

func TestRareStacksKeepTheirApplicationFunction(t *testing.T) {
	got := foldStacks(map[string]int64{
		"app.serve":                              40,
		"lib.route;app.render;lib.toJSON;memcpy": 30,
		"lib.route;app.render;lib.toJSON;strlen": 20,
		"app.log;write":                          10,
	}, true, 1, originByPrefix)
	want := []run.Stack{
		{Frames: "lib.route;app.render;[other];[serialization]", NS: 50, Origins: "larr"},
		{Frames: "app.serve", NS: 40, Origins: "a"},
		{Frames: "[other];[other]", NS: 10, Origins: "rr"},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("foldStacks (-want +got):\n%s", d)
	}
}

// A thread's wait time is attributed to another thread's stack only if none of the thread's own stacks matches.
func TestThreadWaitTimeIsSplitAmongStacksBlockedInTheSameFunction(t *testing.T) {
	var th thread
	for _, f := range []string{"lock;futex_do_wait", "read;vfs_read", "cond;futex_do_wait;schedule_timeout"} {
		th.addRecentStack(&stack{frames: f})
	}
	for in, want := range map[string]map[string]int64{
		"futex_do_wait": {"lock;futex_do_wait": 50, "cond;futex_do_wait;schedule_timeout": 50},
		"do_fsync":      {"other;do_fsync": 100},
	} {
		got := map[string]int64{}
		th.distributeWait(in, 100, func(s *stack) string { return s.frames }, func() string { return "other;" + in },
			func(f string, ns int64) { got[f] += ns })
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", in, d)
		}
	}
}

func TestParseKernelStackListsFunctionsOutermostFirst(t *testing.T) {
	const in = "[<0>] request_wait_answer+0x12c/0x1f0\n[<0>] fuse_fsync+0x1/0x2\n[<0>] do_fsync+0x38/0x70\n[<0>] do_syscall_64+0x71/0x290\n"
	if got := parseKernelStack(in); got != "do_fsync;fuse_fsync;request_wait_answer" {
		t.Errorf("kernelStack = %q", got)
	}
}
