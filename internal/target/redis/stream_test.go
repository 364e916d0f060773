package redis

import (
	"errors"
	"testing"

	"brownout/internal/history"
	"brownout/internal/target/resp"
	"brownout/internal/workload/catalog"
)

// While the clock is behind the newest id, Redis keeps that time and counts up the sequence.
func TestDecodeRejectsEntryIDWithTooLargeSequence(t *testing.T) {
	for id, want := range map[string]error{
		"1767000000000-999999":  nil,
		"1767000000000-1000000": history.ErrUnreadable,
	} {
		_, err := decode(history.Request{Kind: catalog.Publish}, resp.Reply{Kind: '$', Text: id})
		if !errors.Is(err, want) {
			t.Errorf("id %s: error %v, want %v", id, err, want)
		}
	}
}
