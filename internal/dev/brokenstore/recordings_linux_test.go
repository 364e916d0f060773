package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge"
	"brownout/internal/dev/needs"
	"brownout/internal/dev/recordtest"
)

// recordedVariants names the variants that have a recorded run: one for each kind of violation, and correct stores
// that resemble them. To read a recording, unpack it with tar and run `brownout check` on the directory.
var recordedVariants = []string{
	"kv/violation/no-fsync",
	"kv/violation/stale-reads",
	"kv/violation/racy-cas",
	"kv/fail/writes-wedge",
	"kv/pass/plain",
	"kv/pass/stale-reads",
	"kv/pass/late-replies sheds-load",

	"replicas/fail/freezes",
	"replicas/pass/slow-catch-up",
	"replicas/violation/local-reads skips-snapshot",
	"replicas/pass/local-reads stores-late",
	"replicas/inconclusive/local-reads stops-serving",
	"replicas/inconclusive/plain",
	"replicas/fail/steps-down",

	"objects-http/inconclusive/drops-with-page",
	"objects-http/pass/commits-with-page",
	"http/inconclusive/drops-with-other-200",
	"http/pass/pays-with-other-200",

	"objects-s3/violation/keeps-deleted",
	"objects-s3/pass/fails-after-commit resets-after-commit",

	"http/violation/no-fsync",
	"http/violation/mixes-up-items",
	"http/violation/pays-twice",
	"http/inconclusive/reads-fail",
	"http/pass/plain",
	"http/pass/has-examples",

	"watch/violation/watch-stalls",
	"watch/violation/skips-one",
	"watch/violation/delivers-twice",
	"watch/violation/reorders",
	"watch/violation/early-progress",
	"watch/pass/lags",

	"lease/violation/expires-early",
	"lease/violation/forgets-tokens",
	"lease/violation/drops-releases",
	"lease/violation/never-expires",
	"lease/violation/grants-wedge",
	"lease/pass/lazy-expiry",

	"queue/violation/drops-writes",
	"queue/violation/drops-unacknowledged",
	"queue/violation/misroutes",
	"queue/violation/applies-refused",
	"queue/pass/newest-first forgets-acks ignores-nacks loses-deliveries",

	"txn/violation/no-fsync",
	"txn/violation/keeps-aborted",
	"txn/violation/appends-twice",
	"txn/violation/hides-own-writes",
	"txn/violation/validates-nothing",
	"txn/violation/validates-only-writes",
	"txn/violation/stale-snapshots",
	"txn/pass/validates-only-writes",
	"txn/pass/stale-snapshots",

	"stream/violation/no-fsync",
	"stream/violation/appends-twice",
	"stream/violation/reorders",
	"stream/violation/consumer-stalls",
	"stream/pass/plain",
}

const (
	recordingsDir = "testdata/recordings"
	// maxRecordingsBytes limits what each renewal of the recordings adds to every clone.
	maxRecordingsBytes = 3_000_000
)

func TestRecordedRunsGetTheVerdictOfTheirStore(t *testing.T) {
	forEachRecording(t, func(t *testing.T, v storeVariant, path string) {
		v.checkRecording(t, recordtest.Read(t, path))
	})
}

func TestRecordingsAreSmallAndAllInUse(t *testing.T) {
	entries, err := os.ReadDir(recordingsDir)
	failOnError(t, err)
	var size int64
	for _, entry := range entries {
		info, err := entry.Info()
		failOnError(t, err)
		size += info.Size()
	}
	if len(entries) != len(recordedVariants) || size > maxRecordingsBytes {
		t.Errorf("%d files of %d bytes, want %d of at most %d", len(entries), size, len(recordedVariants),
			maxRecordingsBytes)
	}
}

// This test renews the recordings. It keeps an old one unless the new one has the right verdict.
func TestAccuracyRecordStoreVariants(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	if os.Getenv("BROWNOUT_RECORD") == "" {
		t.Skip("changes the recordings: run make record")
	}

	forEachRecording(t, func(t *testing.T, v storeVariant, path string) {
		// Keep the history small. That of a queue holds the messages.
		v.overrides = append(slices.Clone(v.overrides), "workload.load.rate=100/s")
		if v.workload == "queue" {
			v.overrides = append(v.overrides, "workload.value=16B")
		}

		files := recordtest.Files(t, v.run(t, 1), binDir)
		v.checkRecording(t, files)
		if !t.Failed() {
			recordtest.Write(t, path, files)
		}
	})
}

// forEachRecording runs a parallel subtest for each of [recordedVariants].
func forEachRecording(t *testing.T, test func(t *testing.T, v storeVariant, path string)) {
	variants := allVariants()
	for _, name := range recordedVariants {
		file := strings.NewReplacer("/", "_", " ", "_").Replace(name)
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			i := slices.IndexFunc(variants, func(v storeVariant) bool { return v.name() == name })
			if i < 0 {
				t.Fatalf("no variant has the name %s", name)
			}
			test(t, variants[i], filepath.Join(recordingsDir, file+".tar.zst"))
		})
	}
}

func (v storeVariant) checkRecording(t *testing.T, files fstest.MapFS) {
	t.Helper()
	result, err := judge.Judge(t.Context(), files, judge.Options{})
	failOnError(t, err)
	v.checkVerdict(t, result)
}
