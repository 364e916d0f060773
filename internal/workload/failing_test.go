package workload

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestRequestsThatWereFailingAtTheEndAreTriedAgain(t *testing.T) {
	keyValue := plan.Load{Mix: []plan.Share{{Kind: "get"}, {Kind: "put"}, {Kind: "delete"}}}
	application := plan.Load{Kind: plan.HTTPKind, HTTP: &plan.HTTPLoad{}}
	put := func(key string) FailingRequest { return FailingRequest{Kind: history.Put, Key: key} }

	for _, tt := range []struct {
		name string
		load plan.Load
		ops  string // the kind, the key and the outcome of each
		want []FailingRequest
	}{
		{"no write ever worked", keyValue, "put k1 fail", []FailingRequest{put("k0")}},
		{"recovered", keyValue, "put k1 ok, put k1 fail, put k1 ok, get k1 fail", []FailingRequest{put("k1")}},
		{
			"one key stopped", keyValue,
			"put k1 ok, put k2 ok, put k2 unknown, put k1 fail, put k2 fail, put k3 ok",
			[]FailingRequest{put("k1"), put("k2")},
		},
		{
			"deletes stopped", keyValue, "delete k1 ok, put k2 ok, delete k2 fail",
			[]FailingRequest{put("k2"), {Kind: history.Delete, Key: "k2"}},
		},
		{
			"new and deleted keys come last", keyValue,
			"put k1 ok, put k2 ok, delete k2 ok, put k2 fail, put k2 fail, put k1 fail",
			[]FailingRequest{put("k1"), put("k1"), {Kind: history.Put, Key: "k2", IsNewKey: true}},
		},
		{
			"an application", application,
			"pay k1 ok, pay k2 fail, list k1 fail, list k2 ok, never k1 fail",
			[]FailingRequest{{Kind: "pay", Key: "k1"}},
		},
	} {
		got, err := FindFailingRequests(tt.load, func(yield func(history.Op, error) bool) {
			for text := range strings.SplitSeq(tt.ops, ", ") {
				words := strings.Fields(text)
				op := history.Op{Kind: history.Kind(words[0]), Key: words[1], Outcome: history.Outcome(words[2])}
				if op.Kind == history.Put {
					op.Value = new("v1")
				}
				yield(op, nil)
			}
		})
		if err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%s: %+v, %v; want %+v", tt.name, got, err, tt.want)
		}
	}
}
