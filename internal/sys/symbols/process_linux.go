package symbols

import (
	"bytes"
	"debug/elf"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// UnknownFunction is the name of a function without a symbol.
const UnknownFunction = "[unknown]"

// A Symbolizer resolves addresses in processes and in the kernel to function names. It reads each file once. Only one
// goroutine may use it.
type Symbolizer struct {
	kernel    symbolTable
	binaries  map[string]*elfImage // ELF files by device and inode; the value is nil if the file cannot be read
	goCode    map[string]*GoCode   // like binaries, but for the inlined calls of Go programs
	demangled map[string]string    // cache of demangled names, by symbol name
}

// NewSymbolizer reads the kernel's symbols.
func NewSymbolizer() *Symbolizer {
	return &Symbolizer{
		binaries: map[string]*elfImage{}, goCode: map[string]*GoCode{}, demangled: map[string]string{},
		kernel: kernelSymbols(),
	}
}

// kernelCache holds the kernel's symbols, which take 0.1 s to read, until a module is loaded or unloaded.
var kernelCache struct {
	sync.Mutex
	isLoaded bool
	modules  int
	symbols  symbolTable
}

func kernelSymbols() symbolTable {
	kernelCache.Lock()
	defer kernelCache.Unlock()

	list, _ := os.ReadFile("/proc/modules") // a kernel without modules has no such file
	modules := bytes.Count(list, []byte("\n"))
	if kernelCache.isLoaded && kernelCache.modules == modules {
		return kernelCache.symbols
	}

	if file, err := os.Open("/proc/kallsyms"); err == nil {
		defer file.Close()
		kernelCache.isLoaded, kernelCache.modules, kernelCache.symbols = true, modules, readKallsyms(file)
	}
	return kernelCache.symbols
}

// Preload reads the symbols of the files that a process has mapped, so that later lookups of its addresses are fast.
func (s *Symbolizer) Preload(pid int) {
	p := s.Process(pid)
	for i := range p.maps {
		if m := &p.maps[i]; m.isFile() {
			p.loadGoCode(m)
		}
	}
}

// Kernel returns the name of the kernel function at an address.
func (s *Symbolizer) Kernel(addr uint64) string {
	if name := s.kernel.find(addr); name != "" {
		return name
	}
	return "[kernel]"
}

// A Process resolves the addresses of one running process.
type Process struct {
	finder       *Symbolizer
	dir          string // the process's directory in /proc
	exe          string
	maps         []mapping
	mapsReadAt   time.Time // when maps was last read
	jit          perfMapFile
	jvm          jvmNames
	origins      map[string]Origin   // the origin of each function that has been looked up, by name
	goNames      map[uint64][]string // cached results of FunctionNames in Go code; reset when maps is read
	program      *elfImage           // the file that implements the VM, or the Go program; may be nil
	programBias  uint64              // what loading has added to the link-time addresses of program
	programKnown bool                // whether program has been searched for in maps
}

// maxCachedGoAddresses bounds a process's cache of names. New stacks mostly consist of known return addresses.
const maxCachedGoAddresses = 8192

// rereadInterval is the minimum time between two reads of a process's memory maps.
const rereadInterval = time.Second

// Process returns a [Process] that resolves the addresses of the process with the given pid, in the caller's PID
// namespace.
func (s *Symbolizer) Process(pid int) *Process {
	p := &Process{finder: s, dir: "/proc/" + strconv.Itoa(pid), origins: map[string]Origin{}}
	p.exe, _ = os.Readlink(p.dir + "/exe")
	p.readMaps() // read now, since the process may exit before the first lookup
	return p
}

func (p *Process) readMaps() {
	if b, err := os.ReadFile(p.dir + "/maps"); err == nil && len(b) > 0 {
		p.maps = parseMaps(string(b))
		p.goNames = map[uint64][]string{}
		p.programKnown = p.program != nil // a launcher may load the runtime later
	}
	p.mapsReadAt = time.Now()
}

// HasExecedOrExited reports whether the process has executed another program or exited.
func (p *Process) HasExecedOrExited() bool {
	exe, err := os.Readlink(p.dir + "/exe")
	return err != nil || exe != p.exe
}

// mainImage returns the file that implements the process's runtime, or the Go program, or nil.
func (p *Process) mainImage() *elfImage {
	if p.programKnown {
		return p.program
	}
	p.programKnown = true
	for i := range p.maps {
		m := &p.maps[i]
		isExecutable := m.file == strings.TrimSuffix(p.exe, " (deleted)")
		if !isExecutable && !hasAnyPrefix(path.Base(m.file), []string{"libjvm.", "libnode.", "libpython"}) {
			continue
		}
		// A program that embeds CPython, as a database does for stored procedures, is not a Python program.
		if strings.Contains(m.file, "/libpython") && !hasAnyPrefix(path.Base(p.exe), []string{"python", "uwsgi"}) {
			continue
		}
		if b := p.loadImage(m); b != nil && len(b.execSegments) > 0 && (b.runtime != "" || b.goBuild != nil) {
			p.program = b
			p.programBias = m.start - m.offset + b.execSegments[0].Off - b.execSegments[0].Vaddr
			break
		}
	}
	return p.program
}

// VM returns the virtual machine that runs the process's program, or "" for a compiled program.
func (p *Process) VM() VM {
	if b := p.mainImage(); b != nil {
		return b.runtime
	}
	return ""
}

// IsGo reports whether the process is a Go program.
func (p *Process) IsGo() bool { return p.mainImage() != nil && p.mainImage().goBuild != nil }

// HasStrippedRuntime reports whether only the exported functions of the process's runtime have names.
func (p *Process) HasStrippedRuntime() bool { return p.VM() != "" && p.mainImage().isStripped }

// Origin returns the origin of a function of the process. Unless the process is a Go program, the name must come from
// an earlier lookup.
func (p *Process) Origin(name string) Origin {
	origin, known := p.origins[name]
	if !known && p.IsGo() {
		origin = goOrigin(name, p.mainImage().goBuild)
		p.setOrigin(name, origin)
	}
	return origin
}

// maxOrigins bounds the number of functions whose origin is kept, since a program can generate code without end.
const maxOrigins = 1 << 17

func (p *Process) setOrigin(name string, origin Origin) {
	if len(p.origins) < maxOrigins {
		p.origins[name] = max(origin, p.origins[name])
	}
}

// IsJITCode reports whether an address lies in code that the process has generated.
func (p *Process) IsJITCode(addr uint64) bool {
	m := p.mappingAt(addr)
	return (m != nil && m.isAnonymous()) || p.isInterpretedMethod(addr)
}

// FunctionName returns the function at an address, or the file's name in brackets if the file has no symbols. The names
// of generated code come from [Process.RefreshGeneratedNames].
func (p *Process) FunctionName(addr uint64) string {
	if p.isInterpretedMethod(addr) {
		return p.nameGeneratedCode(p.interpretedMethodName(addr))
	}
	m := p.currentMappingAt(addr)
	switch {
	case m == nil:
		return UnknownFunction
	case m.isAnonymous():
		return p.nameGeneratedCode(p.generatedCodeAt(addr).name)
	case !m.isFile():
		return m.file
	}
	if name := p.symbolAt(m, addr); name != "" {
		if p.mainImage() == nil { // in a JVM, Node.js or CPython, all native code counts as the runtime's
			p.setOrigin(name, nativeOrigin(name, path.Base(m.file)))
		}
		return name
	}
	return "[" + normalizeName(path.Base(m.file)) + "]"
}

// nameGeneratedCode returns the function that a name in a perf map stands for, and records its origin.
func (p *Process) nameGeneratedCode(entry string) string {
	if entry == "" {
		return UnknownFunction
	}
	name, origin := parseJITName(entry)
	name = normalizeName(name)
	p.setOrigin(name, origin)
	return name
}

// FunctionNames is like [Process.FunctionName], but in Go and Java it also returns the functions that are inlined at
// the address, the innermost first. It leaves out those inside Go's runtime, which only lengthen a stack. The
// caller must not change the result.
func (p *Process) FunctionNames(addr uint64) []string {
	if names, ok := p.goNames[addr]; ok {
		return names
	}
	name := p.FunctionName(addr)
	m := p.mappingAt(addr)
	if m != nil && m.isAnonymous() {
		return slices.Concat(p.inlinedJavaMethods(addr), []string{name})
	}
	if m == nil || !m.isFile() || strings.HasPrefix(name, "runtime.") {
		return []string{name}
	}
	if code := p.loadGoCode(m); code != nil {
		linkAddr, _ := p.loadImage(m).linkAddress(addr - m.start + m.offset)
		if names, ok := code.FunctionsAt(linkAddr); ok {
			if p.goNames != nil && len(p.goNames) < maxCachedGoAddresses {
				p.goNames[addr] = names
			}
			return names
		}
	}
	return []string{name}
}

// symbolAt returns the demangled name of the function at an address in a mapped file, or "".
func (p *Process) symbolAt(m *mapping, addr uint64) string {
	b := p.loadImage(m)
	if b == nil {
		return ""
	}
	linkAddr, ok := b.linkAddress(addr - m.start + m.offset)
	if !ok {
		return ""
	}
	name := b.functions.find(linkAddr)
	if p.finder.demangled[name] == "" {
		p.finder.demangled[name] = demangleName(name)
	}
	return p.finder.demangled[name]
}

// currentMappingAt is like mappingAt, but reads the memory maps again if they lack the address and may be outdated.
func (p *Process) currentMappingAt(addr uint64) *mapping {
	m := p.mappingAt(addr)
	if m == nil && time.Since(p.mapsReadAt) > rereadInterval {
		p.readMaps()
		m = p.mappingAt(addr)
	}
	return m
}

func (p *Process) mappingAt(addr uint64) *mapping {
	for i := range p.maps {
		if m := &p.maps[i]; addr >= m.start && addr < m.end {
			return m
		}
	}
	return nil
}

// loadImage returns the symbols of the file behind a mapping, or nil if the file cannot be read.
func (p *Process) loadImage(m *mapping) *elfImage {
	b, known := p.finder.binaries[m.id]
	if known {
		return b
	}
	if program := p.openMappedFile(m); program != nil {
		program.file.Close()
		b = program.elfImage
	}
	p.finder.binaries[m.id] = b
	return b
}

// loadGoCode loads the file behind a mapping. It returns nil unless that is a Go program whose inlined calls can be
// read.
func (p *Process) loadGoCode(m *mapping) *GoCode {
	code, known := p.finder.goCode[m.id]
	if b := p.loadImage(m); known || b == nil || b.goBuild == nil {
		return code
	}
	for _, name := range p.filePaths(m) {
		if f, err := elf.Open(name); err == nil {
			code, _ = ReadGoCode(f) // without it, only the names of inlined functions are missing
			f.Close()
			break
		}
	}
	p.finder.goCode[m.id] = code
	return code
}

// filePaths returns the paths by which the file behind a mapping may be opened. The link in map_files works for files
// that were deleted or are in another namespace, but needs more privileges than the ordinary path.
func (p *Process) filePaths(m *mapping) []string {
	return []string{
		p.dir + "/map_files/" + strconv.FormatUint(m.start, 16) + "-" + strconv.FormatUint(m.end, 16),
		p.dir + "/root" + m.file,
	}
}

// openMappedFile reads the file behind a mapping, or returns nil.
func (p *Process) openMappedFile(m *mapping) *Program {
	for _, name := range p.filePaths(m) {
		file, err := os.Open(name)
		if err != nil {
			continue
		}
		if b, err := readBinary(file); err == nil {
			return &Program{elfImage: b, file: file, id: m.id}
		}
		file.Close()
	}
	return nil
}
