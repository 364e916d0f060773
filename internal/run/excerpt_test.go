package run

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestErrorEventStoresTheMessageSeparatelyFromQuotedLogLines(t *testing.T) {
	quoting := func(source, tail string) error {
		return &OutputError{Err: errors.New("n1 exited"), Quoted: Excerpt{Source: source, Tail: tail}}
	}
	for _, tt := range []struct {
		err  error
		text string
		tail []string
	}{
		{errors.New("plain"), "plain", nil},
		{quoting(ExcerptFromLog, "a\nb\n"), "n1 exited", []string{"a", "b"}},
		{quoting(ExcerptFromLog, ""), "n1 exited; its log is empty", nil},
		{fmt.Errorf("start: %w (twice)", quoting(ExcerptFromOutput, "a")), "start: n1 exited (twice)", []string{"a"}},
		{errors.Join(quoting(ExcerptFromLog, "a"), quoting(ExcerptFromOutput, "b")), "n1 exited\nn1 exited", []string{"a"}},
	} {
		if e := (Event{}).WithError(tt.err); e.Text != tt.text || !slices.Equal(e.Tail, tt.tail) {
			t.Errorf("%q: text %q, tail %q; want %q, %q", tt.err, e.Text, e.Tail, tt.text, tt.tail)
		}
	}
}
