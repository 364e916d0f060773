package redis

import (
	"errors"
	"testing"

	"brownout/internal/history"
	"brownout/internal/target/resp"
	"brownout/internal/workload/catalog"
)

// While its clock is behind the newest entry ID, Redis keeps that ID's time and increments only the sequence number.
func TestStreamEntryIDWithTooLargeSequenceNumberIsRejected(t *testing.T) {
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
