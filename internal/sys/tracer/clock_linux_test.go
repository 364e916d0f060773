package tracer

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

// busyMain is the main function of a test program. It prints the time in reply to each command, while another thread
// reads the clock continuously.
func busyMain() {
	go func() {
		for began := time.Now().Unix(); ; {
			if off := time.Now().Unix() - began; off < -86400 || off > 86400 {
				panic(off)
			}
		}
	}()
	for command := ""; ; fmt.Println(time.Now().Unix()) {
		if _, err := fmt.Scan(&command); err != nil {
			return
		}
		if command == "exec" {
			fmt.Println(0)
			panic(syscall.Exec(os.Args[0], os.Args, nil))
		}
	}
}

// checkTime checks that the times that the program prints for the commands, and the tracer's own reading, match the
// skew.
func (p *tracedProgram) checkTime(skew Skew, commands string) {
	p.Helper()
	now := func() int64 { return time.Now().Add(skew.At(time.Now().UnixNano())).Unix() }
	for command := range strings.FieldsSeq(commands) {
		earliest := now() - 10 // allow for coarse clocks, which lag behind
		if got := p.runCommand(command); got < earliest || got > now()+1 {
			p.Errorf("%+v: %s = %d, want %d", skew, command, got, now())
		}
	}
	var r Reading
	for r.Host == 0 && r.Problem == "" {
		r = p.do(Request{Read: true}).Readings[0]
	}
	if r.Problem != "" || (r.Offset-skew.At(r.Host)).Abs() > 11*r.Within+time.Millisecond {
		p.Errorf("%+v: read %+v", skew, r)
	}
}

func testSkews() []Skew {
	since := time.Now().Add(-time.Hour).UnixNano()
	return []Skew{{Offset: time.Hour}, {Offset: -time.Hour}, {Rate: 10, Since: since}, {Rate: -0.5, Since: since}, {}}
}

func compileClocksProgram(t *testing.T, compiler string) string {
	argv := strings.Fields(compiler)
	needs.Host(t, needs.Root, needs.Program(argv[0]))
	// skip before compiling, since the source is only for x86-64
	needs.Supported(t, ProbeSkew(t.Context(), os.Args[0], "_tracer"))
	program := filepath.Join(t.TempDir(), "clocks")
	out, err := exec.Command(argv[0], append(argv[1:], "-o", program, "testdata/clocks.c")...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

// The skew must apply both to the times that the program reads and to the deadlines of its waits.
func TestExternalCProgramSeesTheSkewedClock(t *testing.T) {
	for _, compiler := range []string{"gcc", "gcc -static", "musl-gcc -static"} {
		t.Run(compiler, func(t *testing.T) {
			s := startTraced(t, compileClocksProgram(t, compiler))
			s.runCommand("realtime")
			for _, skew := range testSkews() {
				s.do(Request{Skew: &skew})
				s.checkTime(skew, "sys-time sys-gettimeofday sys-realtime realtime coarse time gettimeofday fork exec")
				var host unix.Timespec
				_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &host)
				if got := s.runCommand("monotonic"); got < host.Sec || got > host.Sec+600 {
					t.Errorf("%+v: monotonic = %d, want %d", skew, got, host.Sec)
				}
				// A deadline that was not converted would have passed already, or be an hour away.
				for wait := range strings.FieldsSeq("semaphore nanosleep timerfd timerfd-monotonic timer") {
					if got := s.runCommand(wait); got < 10 && skew.Rate <= 0 {
						t.Errorf("%+v: %s waited %d of 12 ms", skew, wait, got)
					}
				}
			}
		})
	}
}

func TestExternalSleepEndsWhenClockJumpsPastItsDeadline(t *testing.T) {
	s := startTraced(t, compileClocksProgram(t, "gcc"))
	for _, step := range []time.Duration{time.Hour, 2 * time.Hour} {
		s.runCommand("long")
		s.do(Request{Skew: &Skew{Offset: step}})
		s.runCommand("") // fails if the 30-minute wait is still in progress
	}
}

func TestBusyGoProgramSurvivesClockSkewChanges(t *testing.T) {
	s := startTraced(t, os.Args[0], "_busy")
	for range 3 {
		for _, skew := range testSkews() {
			s.do(Request{Skew: &skew})
			s.checkTime(skew, "now")
			s.runCommand("exec")
			s.checkTime(skew, "now")
		}
	}
}

func TestStoppedProcessStaysStoppedWhenItsClockIsSkewed(t *testing.T) {
	s := startTraced(t, os.Args[0], "_busy")
	s.runCommand("now")
	_ = unix.Kill(s.pid, unix.SIGSTOP)
	for unix.Waitid(unix.P_PID, s.pid, nil, unix.WSTOPPED, nil) == unix.EINTR {
	}
	skew := Skew{Offset: time.Hour}
	if r := s.do(Request{Skew: &skew, Read: true}).Readings[0]; r.Host != 0 {
		t.Errorf("a stopped process ran: %+v", r)
	}
	_ = unix.Kill(s.pid, unix.SIGCONT)
	s.checkTime(skew, "now")
}
