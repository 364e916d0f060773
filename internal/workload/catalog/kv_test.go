package catalog

import (
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestOnlineCheckerAllowsForADeleteInFlightOnlyIfDeletesRemoveKeys(t *testing.T) {
	for _, removes := range []bool{true, false} {
		w, _ := ForLoad(plan.Load{RemovesKeys: removes, Mix: []plan.Share{{Kind: "delete", P: 1}}})
		online := w.NewOnlineChecker()
		online.Add(&history.Op{Key: "k", Kind: history.Put, Value: new("v1"), Outcome: history.OK, Call: 1, Return: 2})
		_, bad := online.Add(&history.Op{Key: "k", Kind: history.Get, Outcome: history.OK, Call: 3, Return: 4})
		if bad == removes {
			t.Errorf("deletes remove keys: %v; an absent key is a violation: %v", removes, bad)
		}
	}
}
