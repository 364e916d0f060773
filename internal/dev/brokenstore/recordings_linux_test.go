package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/klauspost/compress/zstd"

	"brownout/internal/analysis/judge"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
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

// hostPathPattern matches the paths that differ between hosts.
var hostPathPattern = regexp.MustCompile(`["\s=]/(tmp|var/tmp|home|root)/[^"\s]*`)

func TestRecordedRunsGetTheVerdictOfTheirStore(t *testing.T) {
	forEachRecording(t, func(t *testing.T, v storeVariant, path string) {
		v.checkRecording(t, readRecording(t, path))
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

		files := filesToRecord(t, v.run(t, 1))
		v.checkRecording(t, files)
		for name, file := range files {
			if found := hostPathPattern.Find(file.Data); found != nil {
				t.Errorf("%s has a path of this host: %s", name, found)
			}
		}
		if !t.Failed() {
			writeRecording(t, path, files)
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

// filesToRecord returns the files of a run from which its verdict follows, without this host's paths.
func filesToRecord(t *testing.T, runDir string) fstest.MapFS {
	manifest, err := run.ReadManifest(os.DirFS(runDir))
	failOnError(t, err)
	withoutPaths := strings.NewReplacer(runDir, "/runs/recorded", manifest.WorkDir, "/project", binDir, "/bin")
	files := fstest.MapFS{}
	add := func(name string, data []byte) {
		files[name] = &fstest.MapFile{Data: []byte(withoutPaths.Replace(string(data))), Mode: 0o644}
	}

	for _, name := range []string{run.EventsFile, run.HistoryFile} {
		data, err := os.ReadFile(filepath.Join(runDir, name))
		failOnError(t, err)
		add(name, data)
	}

	// The lists of planned operations and of modules are large, and have no effect on a verdict.
	var p plan.Plan
	failOnError(t, run.ReadJSON(os.DirFS(runDir), run.PlanFile, &p))
	p.Ops.Rows = nil
	add(run.PlanFile, plan.Encode(&p))

	manifest.Modules = nil
	manifest.Host.Kernel, _, _ = strings.Cut(manifest.Host.Kernel, "-")
	data, err := json.Marshal(manifest)
	failOnError(t, err)
	add(run.ManifestFile, data)
	return files
}

func writeRecording(t *testing.T, path string, files fstest.MapFS) {
	var compressed bytes.Buffer
	compressor, err := zstd.NewWriter(&compressed, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	failOnError(t, err)
	archive := tar.NewWriter(compressor)
	failOnError(t, errors.Join(archive.AddFS(files), archive.Close(), compressor.Close()))

	failOnError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	failOnError(t, os.WriteFile(path, compressed.Bytes(), 0o644))
}

func readRecording(t *testing.T, path string) fstest.MapFS {
	compressed, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v: run sudo make record", err)
	}
	decompressor, err := zstd.NewReader(bytes.NewReader(compressed))
	failOnError(t, err)
	defer decompressor.Close()

	files := fstest.MapFS{}
	archive := tar.NewReader(decompressor)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		failOnError(t, err)
		data, err := io.ReadAll(archive)
		failOnError(t, err)
		files[header.Name] = &fstest.MapFile{Data: data}
	}
}
