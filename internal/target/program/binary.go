package program

import (
	"bufio"
	"bytes"
	"cmp"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// machines are the architectures of ELF files that a host runs.
var machines = map[string][]elf.Machine{
	"amd64": {elf.EM_X86_64, elf.EM_386}, "arm64": {elf.EM_AARCH64}, "riscv64": {elf.EM_RISCV}, "ppc64le": {elf.EM_PPC64},
	"s390x": {elf.EM_S390}, "loong64": {elf.EM_LOONGARCH}, "386": {elf.EM_386}, "arm": {elf.EM_ARM},
}

// Inspect returns the interpreter and shared libraries that a host program needs, or why a node cannot run it.
func Inspect(path string) (needs []string, err error) {
	st, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s: no such file", path)
	case err != nil:
		return nil, err
	case st.IsDir():
		return nil, fmt.Errorf("%s is a directory", path)
	case st.Mode()&0o005 != 0o005:
		return nil, fmt.Errorf("%s is not executable by all users, and each node has its own user: chmod a+rx %[1]s",
			path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	head, err := bufio.NewReaderSize(f, 256).Peek(256)
	if len(head) == 0 {
		return nil, fmt.Errorf("%s is empty", path)
	}
	switch {
	case bytes.HasPrefix(head, []byte("#!")):
		line, _, _ := strings.Cut(string(head[2:]), "\n")
		interpreter, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		more, err := Inspect(interpreter)
		if err != nil {
			return nil, fmt.Errorf("%s is a script for %s: %w", path, interpreter, err)
		}
		return append([]string{interpreter}, more...), nil
	case bytes.HasPrefix(head, []byte(elf.ELFMAG)):
		return libraries(path, f)
	case bytes.HasPrefix(head, []byte("MZ")):
		return nil, fmt.Errorf("%s is a program for Windows; build one for linux/%s", path, runtime.GOARCH)
	case bytes.HasPrefix(head, []byte{0xcf, 0xfa, 0xed, 0xfe}), bytes.HasPrefix(head, []byte{0xca, 0xfe, 0xba, 0xbe}):
		return nil, fmt.Errorf("%s is a program for macOS, or a Java class; build one for linux/%s", path, runtime.GOARCH)
	}
	return nil, fmt.Errorf("%s is neither a program nor a script that begins with #!%w", path, err)
}

// libraries returns the loader and the shared libraries of a program that nodes do not see anyway.
func libraries(path string, f *os.File) ([]string, error) {
	file, err := elf.NewFile(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if here := machines[runtime.GOARCH]; here != nil && !slices.Contains(here, file.Machine) {
		return nil, fmt.Errorf("%s is for %s, and this host is %s", path, strings.TrimPrefix(file.Machine.String(), "EM_"), runtime.GOARCH)
	}
	var needs []string
	for _, p := range file.Progs {
		if p.Type != elf.PT_INTERP {
			continue
		}
		b := make([]byte, min(p.Filesz, 4096))
		if _, err := p.ReadAt(b, 0); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		loader := strings.TrimRight(string(b), "\x00")
		if _, err := os.Stat(loader); err != nil {
			return nil, fmt.Errorf("%s needs the loader %s, which this host does not have: it was built for another C library", path, loader)
		}
		needs = append(needs, loader)
	}
	seen := map[string]bool{}
	real, err := filepath.EvalSymlinks(path) // the loader's $ORIGIN
	if err != nil {
		return nil, err
	}
	missing, err := follow(real, file, nil, seen, &needs)
	if err == nil && missing != "" {
		err = fmt.Errorf("%s needs the library %s, which this host does not have; ldd %[1]s shows all", path, missing)
	}
	return needs, err
}

// follow finds the libraries that a file needs, and those that they need; missing is one that is not there. rpath
// has the DT_RPATH directories of the files that load this one; see ld.so(8).
func follow(path string, file *elf.File, rpath []string, seen map[string]bool, needs *[]string,
) (missing string, err error) {
	names, err := file.ImportedLibraries()
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	rpath = append(searchDirs(path, file, elf.DT_RPATH), rpath...)
	dirs := slices.Concat(searchDirs(path, file, elf.DT_RUNPATH), rpath, systemDirs())
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		found := ""
		lib := (*elf.File)(nil)
		for _, dir := range dirs {
			p := filepath.Join(dir, name)
			if one, err := elf.Open(p); err == nil {
				if one.Machine == file.Machine {
					found = p
					lib = one
					break
				}
				one.Close()
			}
		}
		if lib == nil {
			missing = cmp.Or(missing, name)
			continue
		}
		*needs = append(*needs, found)
		below, err := follow(found, lib, rpath, seen, needs)
		lib.Close()
		if err != nil {
			return "", err
		}
		missing = cmp.Or(missing, below)
	}
	return missing, nil
}

// searchDirs returns the directories in a file's DT_RPATH or DT_RUNPATH.
func searchDirs(path string, file *elf.File, tag elf.DynTag) (dirs []string) {
	origin := strings.NewReplacer("${ORIGIN}", filepath.Dir(path), "$ORIGIN", filepath.Dir(path))
	values, _ := file.DynString(tag) // a file without the tag has none
	for _, v := range values {
		for dir := range strings.SplitSeq(v, ":") {
			dirs = append(dirs, cmp.Or(origin.Replace(dir), "."))
		}
	}
	return dirs
}

// systemDirs are where the loader looks: the usual directories, and those of ld.so.conf.
func systemDirs() []string {
	dirs := []string{"/lib", "/usr/lib", "/lib64", "/usr/lib64"}
	files, _ := filepath.Glob("/etc/ld.so.conf.d/*.conf") // the pattern is right
	for _, p := range append(files, "/etc/ld.so.conf") {
		b, err := os.ReadFile(p)
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(b)) {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "/") {
				dirs = append(dirs, line)
			}
		}
	}
	return dirs
}
