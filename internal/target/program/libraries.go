package program

import (
	"bytes"
	"cmp"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// nativeMachines maps a host's GOARCH to the ELF architectures that it runs without an emulator.
var nativeMachines = map[string][]elf.Machine{
	"amd64": {elf.EM_X86_64, elf.EM_386}, "arm64": {elf.EM_AARCH64}, "riscv64": {elf.EM_RISCV},
	"ppc64le": {elf.EM_PPC64}, "s390x": {elf.EM_S390}, "loong64": {elf.EM_LOONGARCH}, "386": {elf.EM_386},
	"arm": {elf.EM_ARM},
}

// sharedLibraries returns the loader and the shared libraries of an ELF program.
func sharedLibraries(path string, f *os.File, libraryPath []string) ([]string, error) {
	program, err := readELFObject(f)
	if err != nil {
		return nil, formatError{fmt.Errorf("%s is a damaged ELF file (%w); download or build it again", path, err)}
	}
	if here := nativeMachines[runtime.GOARCH]; here != nil && !slices.Contains(here, program.machine) {
		return nil, formatError{fmt.Errorf("%s is for %s, and this host is %s",
			path, strings.TrimPrefix(program.machine.String(), "EM_"), runtime.GOARCH)}
	}
	// The program is static, or its loader is relative to the node's working directory.
	if !filepath.IsAbs(program.loader) {
		return nil, nil
	}
	if _, err := os.Stat(program.loader); err != nil {
		return nil, fmt.Errorf("%s needs the loader %s, which this host does not have: "+
			"it was built for another C library", path, program.loader)
	}
	real, err := filepath.EvalSymlinks(path) // The loader derives $ORIGIN from the resolved path.
	if err != nil {
		return nil, err
	}
	s := librarySearch{
		libraryPath: libraryPath, systemDirs: systemDirs(program.loader), seen: map[string]bool{},
		found: []string{program.loader}, mayBeIncomplete: len(libraryPath) > 0 || !isSystemLoader(program.loader),
	}
	s.addNeededLibraries(real, program, nil)
	if s.firstMissing != "" && !s.mayBeIncomplete {
		err = fmt.Errorf("%s needs the library %s, which this host does not have; ldd %[1]s shows all", path, s.firstMissing)
	}
	return s.found, err
}

// A librarySearch finds shared libraries as ld.so(8) does.
type librarySearch struct {
	libraryPath, systemDirs []string

	seen            map[string]bool // the library names already searched for
	found           []string
	firstMissing    string // the first library that was not found
	mayBeIncomplete bool   // the loader may search more directories, so a missing library is not an error
}

// addNeededLibraries finds the libraries that the file at path needs, recursively. rpath holds the DT_RPATH directories
// of the files that load this file.
func (s *librarySearch) addNeededLibraries(path string, file *elfObject, rpath []string) {
	rpath = append(s.expandDirs(path, file.dynamic[elf.DT_RPATH]), rpath...)
	dirs := slices.Concat(s.expandDirs(path, file.dynamic[elf.DT_RUNPATH]), rpath, s.libraryPath, s.systemDirs)
	for _, name := range file.dynamic[elf.DT_NEEDED] {
		if s.seen[name] {
			continue
		}
		s.seen[name] = true
		places := dirs
		if strings.Contains(name, "/") {
			places = s.expandDirs(path, []string{filepath.Dir(name)})
		}
		if found, library := openLibrary(filepath.Base(name), places, file); library != nil {
			s.found = append(s.found, found)
			s.addNeededLibraries(found, library, rpath)
		} else if !isInLoaderCache(name) {
			s.firstMissing = cmp.Or(s.firstMissing, name)
		}
	}
}

// expandDirs splits colon-separated search paths into directories, and replaces $ORIGIN with the directory of path.
func (s *librarySearch) expandDirs(path string, lists []string) (dirs []string) {
	origin := strings.NewReplacer("${ORIGIN}", filepath.Dir(path), "$ORIGIN", filepath.Dir(path))
	for _, list := range lists {
		for dir := range strings.SplitSeq(origin.Replace(list), ":") {
			// Skip a directory that depends on $LIB, $PLATFORM or the working directory.
			if !filepath.IsAbs(dir) || strings.Contains(dir, "$") {
				s.mayBeIncomplete = true
				continue
			}
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// openLibrary returns the first library called name in dirs that has the same architecture as importer. library is nil
// if there is none.
func openLibrary(name string, dirs []string, importer *elfObject) (path string, library *elfObject) {
	for _, dir := range dirs {
		path := filepath.Join(dir, name)
		f, err := os.Open(path)
		if err != nil {
			continue
		}
		library, err := readELFObject(f)
		f.Close()
		if err == nil && library.machine == importer.machine && library.class == importer.class {
			return path, library
		}
	}
	return "", nil
}

// isSystemLoader reports whether loader belongs to the host's glibc. The loaders of musl, Nix and Homebrew have other
// paths.
func isSystemLoader(loader string) bool {
	return strings.HasPrefix(loader, "/lib") && strings.HasPrefix(filepath.Base(loader), "ld-linux")
}

// isInLoaderCache reports whether ldconfig has registered a library, in whichever directory.
func isInLoaderCache(name string) bool {
	cache, _ := os.ReadFile("/etc/ld.so.cache") // A host need not have this file.
	return bytes.Contains(cache, []byte("/"+name+"\x00"))
}

// systemDirs returns the directories that a loader searches by default: its own, the standard ones, and those in
// ld.so.conf.
func systemDirs(loader string) []string {
	dirs := []string{"/lib", "/usr/lib", "/lib64", "/usr/lib64"}
	files, _ := filepath.Glob("/etc/ld.so.conf.d/*.conf") // Glob fails only for a malformed pattern.
	for _, p := range append(files, "/etc/ld.so.conf") {
		b, _ := os.ReadFile(p) // A host need not have this file.
		for line := range strings.Lines(string(b)) {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "/") {
				dirs = append(dirs, line)
			}
		}
	}
	real, err := filepath.EvalSymlinks(loader)
	switch {
	case err != nil:
		return dirs
	case isSystemLoader(loader):
		return append(dirs, filepath.Dir(real))
	}
	return append([]string{filepath.Dir(real)}, dirs...)
}
