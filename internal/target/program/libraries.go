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

// machines are the architectures of ELF files that a host runs without an emulator.
var machines = map[string][]elf.Machine{
	"amd64": {elf.EM_X86_64, elf.EM_386}, "arm64": {elf.EM_AARCH64}, "riscv64": {elf.EM_RISCV},
	"ppc64le": {elf.EM_PPC64}, "s390x": {elf.EM_S390}, "loong64": {elf.EM_LOONGARCH}, "386": {elf.EM_386},
	"arm": {elf.EM_ARM},
}

// libraries returns the loader and the shared libraries of an ELF program.
func libraries(path string, f *os.File, libraryPath []string) ([]string, error) {
	program, err := readObject(f)
	if err != nil {
		return nil, formatError{fmt.Errorf("%s is a damaged ELF file (%w); download or build it again", path, err)}
	}
	if here := machines[runtime.GOARCH]; here != nil && !slices.Contains(here, program.machine) {
		return nil, formatError{fmt.Errorf("%s is for %s, and this host is %s",
			path, strings.TrimPrefix(program.machine.String(), "EM_"), runtime.GOARCH)}
	}
	if !filepath.IsAbs(program.loader) { // static, or relative to the node's working directory
		return nil, nil
	}
	if _, err := os.Stat(program.loader); err != nil {
		return nil, fmt.Errorf("%s needs the loader %s, which this host does not have: "+
			"it was built for another C library", path, program.loader)
	}
	real, err := filepath.EvalSymlinks(path) // the loader's $ORIGIN
	if err != nil {
		return nil, err
	}
	s := librarySearch{
		libraryPath: libraryPath, systemDirs: systemDirs(program.loader), seen: map[string]bool{},
		found: []string{program.loader}, inexact: len(libraryPath) > 0 || !isSystemLoader(program.loader),
	}
	s.follow(real, program, nil)
	if s.missing != "" && !s.inexact {
		err = fmt.Errorf("%s needs the library %s, which this host does not have; ldd %[1]s shows all", path, s.missing)
	}
	return s.found, err
}

// A librarySearch finds shared libraries as ld.so(8) does.
type librarySearch struct {
	libraryPath, systemDirs []string

	seen    map[string]bool // by name
	found   []string
	missing string // the first library that was not found
	inexact bool   // the loader may look in more places, so a missing library proves nothing
}

// follow finds the libraries that the file at path needs, and those that they need. rpath has the DT_RPATH
// directories of the files that load this one.
func (s *librarySearch) follow(path string, file *object, rpath []string) {
	rpath = append(s.dirs(path, file.dynamic[elf.DT_RPATH]), rpath...)
	dirs := slices.Concat(s.dirs(path, file.dynamic[elf.DT_RUNPATH]), rpath, s.libraryPath, s.systemDirs)
	for _, name := range file.dynamic[elf.DT_NEEDED] {
		if s.seen[name] {
			continue
		}
		s.seen[name] = true
		places := dirs
		if strings.Contains(name, "/") {
			places = s.dirs(path, []string{filepath.Dir(name)})
		}
		if found, library := openLibrary(filepath.Base(name), places, file); library != nil {
			s.found = append(s.found, found)
			s.follow(found, library, rpath)
		} else if !inLoaderCache(name) {
			s.missing = cmp.Or(s.missing, name)
		}
	}
}

// dirs expands the search paths of the file at path.
func (s *librarySearch) dirs(path string, lists []string) (dirs []string) {
	origin := strings.NewReplacer("${ORIGIN}", filepath.Dir(path), "$ORIGIN", filepath.Dir(path))
	for _, list := range lists {
		for dir := range strings.SplitSeq(origin.Replace(list), ":") {
			if !filepath.IsAbs(dir) || strings.Contains(dir, "$") { // $LIB, $PLATFORM or the working directory
				s.inexact = true
				continue
			}
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// openLibrary returns the first library with a name in dirs that user can load; nil if there is none.
func openLibrary(name string, dirs []string, user *object) (path string, library *object) {
	for _, dir := range dirs {
		path := filepath.Join(dir, name)
		f, err := os.Open(path)
		if err != nil {
			continue
		}
		library, err := readObject(f)
		f.Close()
		if err == nil && library.machine == user.machine && library.class == user.class {
			return path, library
		}
	}
	return "", nil
}

// isSystemLoader reports whether a loader is the host's glibc. Those of musl, Nix and Homebrew have their own paths.
func isSystemLoader(loader string) bool {
	return strings.HasPrefix(loader, "/lib") && strings.HasPrefix(filepath.Base(loader), "ld-linux")
}

// inLoaderCache reports whether ldconfig has registered a library, in whichever directory.
func inLoaderCache(name string) bool {
	cache, _ := os.ReadFile("/etc/ld.so.cache") // optional
	return bytes.Contains(cache, []byte("/"+name+"\x00"))
}

// systemDirs returns where a loader looks by default: its own directory, the usual ones, and those of ld.so.conf.
func systemDirs(loader string) []string {
	dirs := []string{"/lib", "/usr/lib", "/lib64", "/usr/lib64"}
	files, _ := filepath.Glob("/etc/ld.so.conf.d/*.conf") // the pattern is right
	for _, p := range append(files, "/etc/ld.so.conf") {
		b, _ := os.ReadFile(p) // optional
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
