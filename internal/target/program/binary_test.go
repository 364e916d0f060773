package program

import (
	"debug/elf"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestBinaryInspectionExplainsWhyProgramCannotRun(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs programs of Linux")
	}
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		p := filepath.Join(dir, name)
		if err := os.WriteFile(p, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(p, mode); err != nil {
			t.Fatal(err)
		}
		return p
	}
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	foreign := slices.Clone(self)
	foreign[18], foreign[19] = byte(elf.EM_MIPS), 0 // Overwrite the ELF header's e_machine field.
	for _, tt := range []struct{ path, want string }{
		{filepath.Join(dir, "none"), "no such file"},
		{dir, "is a directory"},
		{write("private", "#!/bin/sh\n", 0o700), "chmod a+rx"},
		{write("empty", "", 0o755), "is empty"},
		{write("text", "hello", 0o755), "neither a program nor a script"},
		{write("windows", "MZ....", 0o755), "for Windows"},
		{write("macos", "\xcf\xfa\xed\xfe....", 0o755), "for macOS"},
		{write("script", "#!/no/such/shell -e\n", 0o755), "is a script for /no/such/shell"},
		{write("foreign", string(foreign), 0o755), "is for MIPS"},
		{write("good", "#!/bin/sh\n", 0o755), ""},
	} {
		_, err := InspectBinary(tt.path)
		if (tt.want == "" && err != nil) || (tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want))) {
			t.Errorf("Inspect(%s): %v, want %q", filepath.Base(tt.path), err, tt.want)
		}
	}
}

func TestBinaryInspectionFindsSharedLibraries(t *testing.T) {
	if _, err := os.Stat("/bin/sh"); os.IsNotExist(err) || runtime.GOOS != "linux" {
		t.Skip("needs /bin/sh")
	}
	needs, err := InspectBinary("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(needs, func(p string) bool { return strings.HasPrefix(filepath.Base(p), "libc.") }) {
		t.Errorf("/bin/sh needs %v, without a C library", needs)
	}
}
