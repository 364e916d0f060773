// Package recordtest stores runs as test data, so that tests can judge them again without a cluster.
package recordtest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/klauspost/compress/zstd"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// hostPathPattern matches the paths that differ between hosts.
var hostPathPattern = regexp.MustCompile(`["\s=]/(tmp|var/tmp|home|root)/[^"\s]*`)

// Files returns the files of a run from which its verdict follows, without this host's paths.
func Files(t *testing.T, runDir, binDir string) fstest.MapFS {
	manifest, err := run.ReadManifest(os.DirFS(runDir))
	failOnError(t, err)
	withoutPaths := strings.NewReplacer(runDir, "/runs/recorded", manifest.WorkDir, "/project", binDir, "/bin")
	files := fstest.MapFS{}
	add := func(name string, data []byte) {
		data = []byte(withoutPaths.Replace(string(data)))
		files[name] = &fstest.MapFile{Data: data, Mode: 0o644}
		if found := hostPathPattern.Find(data); found != nil {
			t.Errorf("%s has a path of this host: %s", name, found)
		}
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

// Write stores files in a compressed archive.
func Write(t *testing.T, path string, files fstest.MapFS) {
	var compressed bytes.Buffer
	compressor, err := zstd.NewWriter(&compressed, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	failOnError(t, err)
	archive := tar.NewWriter(compressor)
	failOnError(t, errors.Join(archive.AddFS(files), archive.Close(), compressor.Close()))

	failOnError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	failOnError(t, os.WriteFile(path, compressed.Bytes(), 0o644))
}

// Read returns the files that [Write] stored.
func Read(t *testing.T, path string) fstest.MapFS {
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
		if header.Typeflag == tar.TypeDir {
			continue
		}
		data, err := io.ReadAll(archive)
		failOnError(t, err)
		files[header.Name] = &fstest.MapFile{Data: data}
	}
}

func failOnError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
