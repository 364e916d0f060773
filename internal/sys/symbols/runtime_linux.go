package symbols

import (
	"debug/elf"
	"os"
	"path"
	"strconv"
	"strings"
)

// A Runtime describes the language runtime of a process, as far as the files that the process has mapped reveal it.
type Runtime struct {
	IsGo, IsJVM bool
	// PythonStateStart and PythonStateEnd are the address range of the variable _PyRuntime, which contains the global
	// interpreter lock of CPython 3.7 and later. Both are 0 in other processes.
	PythonStateStart, PythonStateEnd uint64
}

// A RuntimeFinder finds the language runtimes of processes, and reads each file once. The zero value is ready for use.
// It is not safe for concurrent use.
type RuntimeFinder struct {
	files map[string]runtimeFile // by device and inode
}

// A runtimeFile is what an executable or a library reveals about a language runtime.
type runtimeFile struct {
	isGo        bool
	pythonState elf.Symbol     // the symbol _PyRuntime; its size is 0 if the file does not define it
	code        elf.ProgHeader // the first executable segment
}

// Find returns the runtime of a process. The result is the zero value if the process cannot be read.
func (f *RuntimeFinder) Find(pid int) (found Runtime) {
	if f.files == nil {
		f.files = map[string]runtimeFile{}
	}
	p := &Process{dir: "/proc/" + strconv.Itoa(pid)}
	exe, _ := os.Readlink(p.dir + "/exe")
	exe = strings.TrimSuffix(exe, " (deleted)")
	p.readMaps()
	for _, m := range p.maps {
		name := path.Base(m.file)
		found.IsJVM = found.IsJVM || name == "libjvm.so"
		if m.file != exe && !strings.HasPrefix(name, "libpython") {
			continue
		}
		file, known := f.files[m.id]
		if !known {
			file, known = readRuntimeFile(p.filePaths(&m))
			if known {
				f.files[m.id] = file
			}
		}
		found.IsGo = found.IsGo || file.isGo
		// The executable comes first. If it has a copy of the library's variable, the process uses that copy.
		if file.pythonState.Size > 0 && found.PythonStateEnd == 0 {
			loadBias := (m.start - m.offset) - (file.code.Vaddr - file.code.Off)
			found.PythonStateStart = loadBias + file.pythonState.Value
			found.PythonStateEnd = found.PythonStateStart + file.pythonState.Size
		}
	}
	return found
}

// readRuntimeFile reads the first of the paths that is an ELF file, and reports whether there was one.
func readRuntimeFile(paths []string) (file runtimeFile, ok bool) {
	for _, name := range paths {
		f, err := elf.Open(name)
		if err != nil {
			continue
		}
		file.isGo = f.Section(".go.buildinfo") != nil
		for _, segment := range f.Progs {
			if segment.Type == elf.PT_LOAD && segment.Flags&elf.PF_X != 0 {
				file.code = segment.ProgHeader
				break
			}
		}
		exported, _ := f.DynamicSymbols() // a static executable exports nothing
		for _, s := range exported {
			if s.Name == "_PyRuntime" && s.Section != elf.SHN_UNDEF {
				file.pythonState = s
			}
		}
		f.Close()
		return file, true
	}
	return file, false
}
