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
		{"a row at their last key", seeded(lastControl), "already has", 1},
		{"check commands", withChecks(true), "", 0},
		{"check commands, but no delete", withChecks(false), "cannot delete", 0},
	} {
		got := runOnSingleStore(t, tt.change)

		hasCanaries := got.extra.Writes > 0
		if hasCanaries != (tt.wantError == "") || !strings.Contains(got.canaryError, tt.wantError) {
			t.Errorf("%s: %d canary writes, error %q", tt.name, got.extra.Writes, got.canaryError)
		}
		left := slices.DeleteFunc(got.keysAtCheck, func(key string) bool { return !isCanary(key) })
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

func TestFullStoreRefusesNoCountedWriteBecauseOfTheCanaries(t *testing.T) {
	for _, tt := range []struct {
		name                string
		store               func(*singleStore)
		isPreloaded         bool
		wantFull, wantError bool
	}{
		{"room for the load", func(s *singleStore) { s.maxKeys = 203 }, false, true, false},
		{"room for the preloaded load", func(s *singleStore) { s.maxKeys = 203 }, true, true, false},
		{"too small for the load", func(s *singleStore) { s.maxKeys = 150 }, false, true, true},
		{"fails now and then", func(s *singleStore) { s.failsOneIn = 40 }, false, false, true},
		{"fails often", func(s *singleStore) { s.failsOneIn = 3 }, false, false, true},
	} {
		got := runOnSingleStore(t, func(test *singleStoreTest) {
			test.spec.Load.Keys = 200
			test.spec.Load.Preload = tt.isPreloaded
			test.store.cannotDelete = test.store.failsOneIn == 0
			tt.store(&test.store)
		})

		hasError := slices.ContainsFunc(got.ops, func(op history.Op) bool {
			return op.Phase == "" && op.Outcome != history.OK && !slices.Contains(got.extra.CrowdedOut, op.ID)
		})
		if got.extra.StoreWasFull != tt.wantFull || hasError != tt.wantError || got.wasStopped || got.isAccused(t) {
			t.Errorf("%s: %+v, counted errors: %t, stopped: %t", tt.name, got.extra, hasError, got.wasStopped)
		}
	}
}

func TestMissingCanariesAccuseOnlyAStoreThatKeepsItsKeysWithoutAFault(t *testing.T) {
	loses := func(from, to time.Duration) func(*singleStore) {
		return func(s *singleStore) {
			s.losesAt = 6 * time.Second
			s.lostWrites = period{from, to}
		}
	}

	for _, tt := range []struct {
		name                string
		store               func(*singleStore)
		isCache, wantAccuse bool
	}{
		{"correct", func(*singleStore) {}, false, false},
		{"expires keys", func(s *singleStore) { s.ttl = 4 * time.Second }, true, false},
		{"evicts keys", func(s *singleStore) { s.capacity = 35 }, true, false},
		{"loses half a second", loses(2*time.Second, 2500*time.Millisecond), false, true},
		{"loses its oldest keys", loses(0, 2*time.Second), false, true},
	} {
		got := runOnSingleStore(t, func(test *singleStoreTest) { tt.store(&test.store) })

		if (got.drops.Canaries > 0) != tt.isCache || got.isAccused(t) != tt.wantAccuse || got.wasStopped {
			t.Errorf("%s: %+v, accused: %t, stopped: %t", tt.name, got.drops, got.isAccused(t), got.wasStopped)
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
