package program

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
)

func writeProgram(t *testing.T, name string, content []byte, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := errors.Join(os.WriteFile(path, content, mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

// readHostShell returns the contents of /bin/sh, and the loader and libraries that [InspectBinary] lists for it.
func readHostShell(t *testing.T) (image []byte, files []string) {
	t.Helper()
	image, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	if files, err = InspectBinary("/bin/sh"); err != nil {
		t.Fatal(err)
	}
	if len(files) < 2 || elf.Class(image[elf.EI_CLASS]) != elf.ELFCLASS64 {
		needs.Supported(t, fmt.Errorf("a dynamically linked 64-bit /bin/sh: %w", errors.ErrUnsupported))
	}
	return image, files
}

// skipWithoutPtrace skips the test if the host forbids ptrace.
func skipWithoutPtrace(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.Command("/bin/sh")
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	if err := cmd.Start(); err != nil {
		needs.Supported(t, fmt.Errorf("ptrace: %w: %w", err, errors.ErrUnsupported))
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

func TestLibrariesAreFoundDespiteDamagedELFSectionHeaders(t *testing.T) {
	sh, want := readHostShell(t)
	order := binary.NativeEndian
	table := order.Uint64(sh[40:])
	for name, damage := range map[string]func(b []byte){
		"none": func(b []byte) { clear(b[40:48]); clear(b[58:64]) },
		"section table beyond the end of the file": func(b []byte) { order.PutUint64(b[40:], 1<<40) },
		"invalid index of the section name table":  func(b []byte) { order.PutUint16(b[62:], 0xfeed) },
		"section table overwritten":                func(b []byte) { copy(b[table:], bytes.Repeat([]byte{0xff}, len(b))) },
		"first section marked as dynamic":          func(b []byte) { order.PutUint32(b[table+4:], uint32(elf.SHT_DYNAMIC)) },
	} {
		image := slices.Clone(sh)
		damage(image)
		if got, err := InspectBinary(writeProgram(t, "sh", image, 0o755)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v; want %v", name, got, err, want)
		}
	}
}

func TestShebangLineIsParsedAsTheKernelDoes(t *testing.T) {
	for line, wantErr := range map[string]string{
		"#!/bin/sh\t-e\n":     "",
		"#! \t/bin/sh -e  \n": "",
		"#!/bin/sh":           "",
		"#!/bin/sh\x00junk\n": "",
		"#!/bin/sh -e\r\n":    "",
		"#!/bin/sh\r\n":       "Windows line endings",
		"#!\n/bin/sh\n":       "names no interpreter",
	} {
		files, err := InspectBinary(writeProgram(t, "script", []byte(line), 0o755))
		if wantErr == "" && (err != nil || !slices.Contains(files, "/bin/sh")) {
			t.Errorf("%q: %v, %v; want /bin/sh", line, files, err)
		}
		if wantErr != "" && !strings.Contains(fmt.Sprint(err), wantErr) {
			t.Errorf("%q: %v; want %q", line, err, wantErr)
		}
	}
	loop := writeProgram(t, "loop", nil, 0o755)
	if err := os.WriteFile(loop, []byte("#!"+loop+"\n"), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := InspectBinary(loop); !strings.Contains(fmt.Sprint(err), "name each other") {
		t.Errorf("a script that is its own interpreter: %v", err)
	}
}

func TestBinaryInspectionRejectsOnlyProgramsThatCannotRun(t *testing.T) {
	sh, files := readHostShell(t)
	if _, err := InspectBinary(writeProgram(t, "unreadable", sh, 0o711)); err != nil {
		t.Errorf("a program that others may only execute: %v", err)
	}
	if _, err := InspectBinary(writeProgram(t, "cut", sh[:100], 0o755)); !strings.Contains(fmt.Sprint(err), "damaged") {
		t.Errorf("a truncated program: %v", err)
	}

	libc := filepath.Base(files[1])
	renamed := "X" + libc[1:]
	program := writeProgram(t, "sh", bytes.Replace(sh, []byte(libc+"\x00"), []byte(renamed+"\x00"), 1), 0o755)
	if _, err := InspectBinary(program); isSystemLoader(files[0]) && !strings.Contains(fmt.Sprint(err), renamed) {
		t.Errorf("a missing library: %v", err)
	}
	library := filepath.Join(t.TempDir(), renamed)
	if err := os.Symlink(files[1], library); err != nil {
		t.Fatal(err)
	}
	if got, err := InspectBinary(program, filepath.Dir(library)); err != nil || !slices.Contains(got, library) {
		t.Errorf("a library in LD_LIBRARY_PATH: %v, %v", got, err)
	}
}

func TestInspectingAProgramDoesNotRunIt(t *testing.T) {
	skipWithoutPtrace(t)
	sh, _ := readHostShell(t)
	sh[elf.EI_VERSION] = 0x7f // Package debug/elf rejects this version, but the kernel ignores the field.
	if _, err := InspectBinary(writeProgram(t, "odd", sh, 0o755)); err != nil {
		t.Errorf("a program with an invalid header that the kernel executes: %v", err)
	}
	script := writeProgram(t, "script", []byte("#!/bin/sh\n: >\"$0.ran\"\n"), 0o755)
	if interpreters, ok := tryExec(script); !ok || !slices.Equal(interpreters, []string{"/bin/sh"}) {
		t.Errorf("the kernel loads %v, %v; want /bin/sh", interpreters, ok)
	}
	if _, err := os.Stat(script + ".ran"); err == nil {
		t.Error("the script ran")
	}
}

func TestLoaderAndLibrariesAreReadFrom32BitELF(t *testing.T) {
	const base, strtab, dynamic = 0x8000, 52 + 3*32, 52 + 3*32 + 16
	var image bytes.Buffer
	for _, part := range []any{
		elf.Header32{
			Ident: [16]byte{0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS32), byte(elf.ELFDATA2LSB), 1},
			Type:  uint16(elf.ET_EXEC), Machine: uint16(elf.EM_386), Version: 1,
			Phoff: 52, Phentsize: 32, Phnum: 3, Shoff: 1 << 20, Shentsize: 40, Shnum: 9,
		},
		elf.Prog32{Type: uint32(elf.PT_INTERP), Off: strtab, Filesz: 7},
		elf.Prog32{Type: uint32(elf.PT_LOAD), Vaddr: base, Filesz: dynamic + 16},
		elf.Prog32{Type: uint32(elf.PT_DYNAMIC), Off: dynamic, Filesz: 16},
		[]byte("/ld.so\x00libab.so\x00"),
		elf.Dyn32{Tag: int32(elf.DT_NEEDED), Val: 7},
		elf.Dyn32{Tag: int32(elf.DT_STRTAB), Val: base + strtab},
	} {
		if err := binary.Write(&image, binary.LittleEndian, part); err != nil {
			t.Fatal(err)
		}
	}
	o, err := readELFObject(bytes.NewReader(image.Bytes()))
	if err != nil || o.loader != "/ld.so" || !slices.Equal(o.dynamic[elf.DT_NEEDED], []string{"libab.so"}) {
		t.Errorf("readObject = %+v, %v", o, err)
	}
}
