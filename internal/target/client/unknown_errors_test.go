package client

import (
	"errors"
	"testing"

	"brownout/internal/history"
)

func TestUnknownErrorsCoverOnlyRepliesToWrites(t *testing.T) {
	err := errors.New("no leader")
	for _, tt := range []struct {
		name    string
		kind    history.Kind
		attempt Attempt
		want    bool
	}{
		{"a refused put", history.Put, Attempt{Result: NotApplied, Err: err}, true},
		{"a redirected cas", history.CAS, Attempt{Result: Redirected, Err: err}, true},
		{"an acknowledged put", history.Put, Attempt{}, false},
		{"a refused read", history.Get, Attempt{Result: NotApplied, Err: err}, false},
		{"a failed connection", history.Put, NoReplyAttempt(false, err), false},
		{"a timeout before the commit", history.CAS, Attempt{Result: Refused, Err: &NoAnswerError{err}}, false},
	} {
		declared := UnknownErrorsOf(UnknownErrors{"*"}.AddTo(nil))
		if got := declared.Covers(history.Request{Kind: tt.kind}, tt.attempt); got != tt.want {
			t.Errorf("%s: covered is %v, want %v", tt.name, got, tt.want)
		}
	}
}
