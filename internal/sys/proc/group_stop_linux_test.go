package proc

import "testing"

func TestBreakpointIsNoGroupStop(t *testing.T) {
	for _, tt := range []struct {
		stack, syscall string
		want           bool
	}{
		{"ptrace_stop ptrace_signal asm_exc_debug", "-1 0x7ffc 0x4010", false},
		{"ptrace_stop do_jobctl_trap asm_exc_debug", "-1 0x7ffc 0x4010", true},
		{"", "232 0x5 0x7ffc 0x4010", true},
		{"", "running", false},
		{"", "", false},
	} {
		got := isGroupStop([]byte(tt.stack), []byte(tt.syscall))
		if got != tt.want {
			t.Errorf("stack %q, system call %q: got %v, want %v", tt.stack, tt.syscall, got, tt.want)
		}
	}
}
