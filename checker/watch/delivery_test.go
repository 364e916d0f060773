package watch

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Only a watcher that follows the newest revisions counts, and not the slow watcher.
func TestDeliveryLatencyIsMeasuredFromWriteToEvent(t *testing.T) {
	ops := parseScript("watch1 1; put k1 v1 =1; poll1 k1:v1@1; watch 1; poll k1:v1@1")
	ops[0].Node = "n2"
	ops[1].Due = 7
	ops[3].Data = history.Payload(Watch, Query{From: 1, Watcher: string(payload.RoleSlow)}.Data(), "")
	var got []history.Op
	for op := range finishedChecker(t, ops).Derived {
		got = append(got, *op)
	}
	want := []history.Op{{
		ID: 2, Client: 1, Key: "k1", Kind: history.Delivery, Node: "n2", Outcome: history.OK,
		Due: 7, Call: 10, Return: 25,
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// An event that never arrived is reported with an unknown outcome.
func TestEveryExpectedEventGetsADeliveryLatency(t *testing.T) {
	const twoPuts = "watch 1; put k1 v1 =1; put k2 v2 =2;"
	for _, tt := range []struct {
		name, script string
		want         []string // the ID of each write, the outcome, and the second at which the delivery ends
	}{
		{"two responses", twoPuts + "poll k1:v1@1; poll k2:v2@2", []string{"2 ok 4", "3 ok 5"}},
		{"no response", twoPuts + "poll", []string{"2 unknown 4", "3 unknown 4"}},
		{"event is skipped", twoPuts + "poll k2:v2@2; poll", []string{"2 unknown 5", "3 ok 4"}},
		{"event is out of order", twoPuts + "poll k2:v2@2 k1:v1@1", []string{"2 unknown 4", "3 ok 4"}},
		{
			"half of a transaction",
			"watch 1; txn k1 v1 =1 absent; poll k1:v1@1; poll",
			[]string{"2 ok 3", "2 unknown 4"},
		},
		{"event is coalesced", "watch 1 coalesces; put k1 v1 =1; put k1 v2 =2; poll k1:v2@2", []string{"3 ok 4"}},
		{"key is not watched", "watch k1 1; put k2 v1 =1; put k1 v2 =2; poll k1:v2@2", []string{"3 ok 4"}},
		{"next watch delivers", "watch 1; put k1 v1 =1; watch 1; poll k1:v1@1", []string{"2 ok 4"}},
		{"marker is not measured", "watch 1; final put k9 v1 =1; poll k9:v1@1", nil},
		{"write is beyond the target", "watch 1; put k1 v1 =?; watch1 1; poll1 k1:v1@1; poll", []string{"2 ok 4"}},
		{"two watchers", "watch 1; watch1 1; put k1 v1 =1; poll1 k1:v1@1; poll k1:v1@1", []string{"3 ok 5", "3 ok 4"}},
	} {
		c := finishedChecker(t, parseTimedScript(tt.script))
		var got []string
		for op := range c.Derived {
			got = append(got, fmt.Sprint(op.ID, " ", op.Outcome, " ", op.Return/1e9))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
		calls := 0
		c.Derived(func(*history.Op) bool {
			calls++
			return false
		})
		if calls > 1 {
			t.Errorf("%s: %d deliveries were yielded after the consumer had stopped", tt.name, calls-1)
		}
	}
}
