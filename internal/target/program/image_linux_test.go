package program

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProgramIsFoundInImageThroughPATHAndSymlinks(t *testing.T) {
	image, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	in := func(path string) string { return filepath.Join(image, path) }
	if err := errors.Join(
		os.MkdirAll(in("usr/bin"), 0o755), os.MkdirAll(in("opt"), 0o755), os.WriteFile(in("opt/store-7"), nil, 0o755),
		os.Symlink("/opt/store-7", in("usr/bin/absolute")), os.Symlink("../../opt/store-7", in("usr/bin/relative")),
	); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ name, path, inside, file string }{
		{"/opt/store-7", "", "/opt/store-7", "opt/store-7"},
		{"store-7", "/bin:/opt", "/opt/store-7", "opt/store-7"},
		{"absolute", "", "/usr/bin/absolute", "opt/store-7"},
		{"relative", "", "/usr/bin/relative", "usr/bin/relative"},
	} {
		if inside, file, err := findInImage(image, tt.name, tt.path); err != nil || inside != tt.inside ||
			file != in(tt.file) {
			t.Errorf("%s: %s, %s, %v; want %s, %s", tt.name, inside, file, err, tt.inside, tt.file)
		}
	}
	if _, _, err := findInImage(image, "sh", ""); err == nil ||
		!strings.Contains(err.Error(), "has no sh in /usr/local/sbin") {
		t.Errorf("a program that only the host has: %v", err)
	}
}
