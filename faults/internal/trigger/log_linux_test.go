package trigger

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestLogTriggerMatchesOnlyCompleteLinesWrittenAfterArming(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "stderr.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	write := func(text string) {
		if _, err := log.WriteString(text); err != nil {
			t.Fatal(err)
		}
	}
	write("saved (1) 0\nsending database snapshot\n")
	fired := make(chan string, 1)
	literal, err1 := followLogs(&plan.Trigger{Log: "saved (1)", Nth: 2}, func(e string) { fired <- e }, log.Name())
	never := func(event string) { t.Error(event) }
	missing, err2 := followLogs(&plan.Trigger{Log: "sending snapshot", Nth: 1}, never, log.Name())
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	write("saved (1) 1, saved (1)\n" + strings.Repeat("x", 3*maxLineBytes) + "\nsaved ")
	write("(1) 2\n")
	if got := <-fired; got != "log line: saved (1) 2" {
		t.Errorf("fired at %q", got)
	}
	literal.Release(t.Context())
	missing.Release(t.Context())
	want := "log line, only before the trigger was armed: sending database snapshot"
	if similar := missing.Similar(t.Context()); similar[0] != want {
		t.Errorf("the most similar line is %q", similar[0])
	}
}
