package workload

import (
	"context"
	"testing"
	"time"

	"brownout/internal/history"
)

// A fixedOutcomeClient ends every request with the same outcome.
type fixedOutcomeClient history.Outcome

func (c fixedOutcomeClient) Do(context.Context, history.Request) history.Reply {
	return history.Reply{Outcome: history.Outcome(c)}
}

func (fixedOutcomeClient) Close() error { return nil }

func TestStartupCheckSwitchesToTheNextClientAfterAFailedWrite(t *testing.T) {
	refused, served := fixedOutcomeClient(history.Fail), fixedOutcomeClient(history.OK)
	w := firstWriter{clients: []Client{refused, served, refused}, timeout: time.Second}
	for i, want := range []history.Outcome{history.Fail, history.OK, history.OK} {
		if got := w.send(t.Context(), history.Request{}).Outcome; got != want {
			t.Errorf("request %d: %s, want %s", i+1, got, want)
		}
	}
}
