package workload

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestCanariesNeverReplaceDataOrReachACheckCommand(t *testing.T) {
	seeded := func(n int) func(*singleStoreTest) {
		return func(test *singleStoreTest) { test.store.entries[canaryKey(n)] = &storedEntry{value: "row"} }
	}
	withChecks := func(canDelete bool) func(*singleStoreTest) {
		return func(test *singleStoreTest) {
			test.spec.HasCheckCommands = true
			test.store.cannotDelete = !canDelete
		}
	}

	for _, tt := range []struct {
		name      string
		change    func(*singleStoreTest)
		wantError string
		wantLeft  int // keys in the canaries' range
	}{
		{"a row at their first key", seeded(1), "already has", 1},
		{"a row at their last key", seeded(maxCanaries), "already has", 1},
		{"check commands", withChecks(true), "", 0},
		{"check commands, but no delete", withChecks(false), "cannot delete", 0},
	} {
		got := runOnSingleStore(t, tt.change)

		hasCanaries := got.extra.Writes > 0
		if hasCanaries != (tt.wantError == "") || !strings.Contains(got.canaryError, tt.wantError) {
			t.Errorf("%s: %d canary writes, error %q", tt.name, got.extra.Writes, got.canaryError)
		}
		left := slices.DeleteFunc(got.keysAtCheck, func(key string) bool { return !history.IsCanaryKey(key) })
		if len(left) != tt.wantLeft || got.isAccused(t) {
			t.Errorf("%s: the store is accused, or has the keys %v", tt.name, left)
		}
	}
}

func TestEachCanaryIsRewrittenAtMostOnce(t *testing.T) {
	for _, canDelete := range []bool{true, false} {
		got := runOnSingleStore(t, func(test *singleStoreTest) { test.store.cannotDelete = !canDelete })

		writes := map[string]string{}
		for _, op := range got.ops {
			if history.IsCanaryWrite(op.ID) {
				writes[op.Key] += " " + string(op.Kind)
			}
		}
		counts := map[string]int{}
		for _, sequence := range writes {
			counts[sequence]++
		}

		inserted, changed, deleted := counts[" put"], counts[" put put"], counts[" put delete"]
		if inserted+changed+deleted != len(writes) || inserted == 0 || changed == 0 || (deleted > 0) != canDelete {
			t.Errorf("can delete: %t; keys by their writes: %v", canDelete, counts)
		}
	}
}

func TestRefusedCanariesAreRecordedAndTriedAgainAtTheEnd(t *testing.T) {
	for maxKeys, wantNewKey := range map[int]bool{0: false, 30: true} {
		got := runOnSingleStore(t, func(test *singleStoreTest) { test.store.maxKeys = maxKeys })

		refused := 0
		for _, op := range got.ops {
			if history.IsCanaryWrite(op.ID) && op.Outcome != history.OK {
				refused++
			}
		}
		last := got.failing[len(got.failing)-1]
		if refused != got.extra.FailedWrites || (refused > 0) != wantNewKey || last.IsNewKey != wantNewKey {
			t.Errorf("room for %d keys: %d refused canaries, %+v, to try again: %+v",
				maxKeys, refused, got.extra, got.failing)
		}
	}
}

func TestHistoryShowsEveryMissingCanaryAndHasOnlyRequestsThatWereSent(t *testing.T) {
	for name, lose := range map[string]func(*singleStore){
		"expires keys": func(s *singleStore) { s.ttl = 4 * time.Second },
		"loses half a second": func(s *singleStore) {
			s.losesAt = 6 * time.Second
			s.lostWrites = period{2 * time.Second, 2500 * time.Millisecond}
		},
	} {
		got := runOnSingleStore(t, func(test *singleStoreTest) { lose(&test.store) })

		hasInventedOp := slices.ContainsFunc(got.ops, func(op history.Op) bool { return op.Node == "" })
		if !got.isAccused(t) || hasInventedOp || got.wasStopped {
			t.Errorf("%s: accused: %t, invented: %t, stopped: %t",
				name, got.isAccused(t), hasInventedOp, got.wasStopped)
		}
	}
}

func TestOnlineCheckerKnowsThePreloadAndItsRemovals(t *testing.T) {
	for _, tt := range []struct {
		name        string
		change      func(*singleStoreTest)
		wantStopped bool
	}{
		{"loses the preload", func(test *singleStoreTest) {
			test.store.losesAt = time.Second
			test.store.lostWrites = period{-time.Hour, 0}
			test.spec.Load.Mix = []plan.Share{{Kind: "get", P: 1}}
		}, true},
		{"deletes preloaded keys", func(test *singleStoreTest) {
			test.spec.Load.RemovesKeys = true
			test.spec.Load.Mix = []plan.Share{{Kind: "get", P: 0.5}, {Kind: "delete", P: 0.5}}
		}, false},
	} {
		got := runOnSingleStore(t, func(test *singleStoreTest) {
			test.spec.Load.Preload = true
			tt.change(test)
		})

		if got.wasStopped != tt.wantStopped || got.isAccused(t) != tt.wantStopped {
			t.Errorf("%s: stopped: %t, accused: %t", tt.name, got.wasStopped, got.isAccused(t))
		}
	}
}
