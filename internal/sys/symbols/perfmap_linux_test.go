package symbols

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPerfMapIsReadOnlyIfTheProcessHasGeneratedCode(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "perf.map")
	if err := os.WriteFile(file, []byte("1000 10 compiled\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for mappedFile, want := range map[string]bool{"": true, "/usr/lib/libc.so.6": false} {
		p := &Process{dir: dir, maps: []mapping{{file: mappedFile}}, jit: perfMapFile{path: file}, programKnown: true}
		if got := p.RefreshGeneratedNames(); got != want {
			t.Errorf("with code in the file %q: RefreshGeneratedNames() = %v, want %v", mappedFile, got, want)
		}
	}
}
