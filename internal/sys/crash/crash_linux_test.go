package crash

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

var crashScenarios = map[string]func(){
	"panic":       func() { panic("planted") },
	"nil pointer": func() { (*sync.Mutex)(nil).Lock() },
	"fatal error": func() { new(sync.Mutex).Unlock() },
	"pending SIGQUIT": func() {
		runtime.LockOSThread()
		var set unix.Sigset_t
		set.Val[0] = 1 << (unix.SIGQUIT - 1)
		_ = unix.PthreadSigmask(unix.SIG_BLOCK, &set, nil)
		_ = unix.Tgkill(os.Getpid(), unix.Gettid(), unix.SIGQUIT)
		panic("planted")
	},
	"helper": func() {
		_ = exec.Command(os.Args[0], "join").Run()
		printStacksAndExit()
	},
}

func printStacksAndExit() {
	fmt.Print(Stacks())
	os.Exit(4)
}

func TestMain(m *testing.M) {
	switch role := os.Args[len(os.Args)-1]; {
	case role == "successor":
		printStacksAndExit()
	case role == "join":
		ReportToParent()
		panic("planted")
	case crashScenarios[role] != nil:
		if errors.Join(CollectStacks(), ReexecOnCrash(9, []string{"successor"}, nil)) == nil {
			go crashScenarios[role]()
			time.Sleep(time.Hour)
		}
	default:
		m.Run()
	}
}

func TestCrashReportsStackAndExitsWithChosenCode(t *testing.T) {
	for name := range crashScenarios {
		stack, err := exec.CommandContext(t.Context(), os.Args[0], name).Output()
		if fmt.Sprint(err) != "exit status 4" || !strings.Contains(string(stack), "crash_linux_test.go") {
			t.Errorf("%s: %v, want exit status 4 and a stack:\n%s", name, err, stack)
		}
	}
}
