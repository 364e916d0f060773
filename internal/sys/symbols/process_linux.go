package symbols

import (
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// UnknownFunction is the name of a function without a symbol.
const UnknownFunction = "[unknown]"

// A Symbolizer resolves addresses in processes and in the kernel to function names. It reads each file once. Only one
// goroutine may use it.
type Symbolizer struct {
	kernel    symbolTable
	binaries  map[string]*elfImage // ELF files by device and inode; the value is nil if the file cannot be read
	demangled map[string]string    // cache of demangled names, by symbol name
}

// NewSymbolizer reads the kernel's symbols.
func NewSymbolizer() *Symbolizer {
	f := &Symbolizer{binaries: map[string]*elfImage{}, demangled: map[string]string{}}
	if k, err := os.Open("/proc/kallsyms"); err == nil {
		f.kernel = readKallsyms(k)
		k.Close()
	}
	return f
}

// Preload reads the symbols of the files that a process has mapped, so that later lookups of its addresses are fast.
func (s *Symbolizer) Preload(pid int) {
	p := s.Process(pid)
	for i := range p.maps {
		if m := &p.maps[i]; strings.HasPrefix(m.file, "/") && !strings.HasPrefix(m.file, "//anon") {
			p.loadImage(m)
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
	finder     *Symbolizer
	dir        string // the process's directory in /proc
	exe        string
	maps       []mapping
	mapsReadAt time.Time // when maps was last read
	jitSymbols symbolTable
	jitMapSize int64
	jitReadAt  time.Time
}

// rereadInterval is the minimum time between two reads of a process's memory maps, or of its JIT symbol map.
const rereadInterval = time.Second

// Process returns a [Process] that resolves the addresses of the process with the given pid, in the caller's PID
// namespace.
func (s *Symbolizer) Process(pid int) *Process {
	p := &Process{finder: s, dir: "/proc/" + strconv.Itoa(pid)}
	p.exe, _ = os.Readlink(p.dir + "/exe")
	p.readMaps() // read now, since the process may exit before the first lookup
	return p
}

func (p *Process) readMaps() {
	if b, err := os.ReadFile(p.dir + "/maps"); err == nil && len(b) > 0 {
		p.maps = parseMaps(string(b))
	}
	p.mapsReadAt = time.Now()
}

// HasExecedOrExited reports whether the process has executed another program or exited.
func (p *Process) HasExecedOrExited() bool {
	exe, err := os.Readlink(p.dir + "/exe")
	return err != nil || exe != p.exe
}

// FunctionName returns the function at an address, or the file's name in brackets if the file has no symbols.
func (p *Process) FunctionName(addr uint64) string {
	m := p.mappingAt(addr)
	if m == nil && time.Since(p.mapsReadAt) > rereadInterval {
		p.readMaps()
		m = p.mappingAt(addr)
	}
	switch {
	case m == nil:
		return UnknownFunction
	case m.file == "" || strings.HasPrefix(m.file, "//anon") || strings.HasPrefix(m.file, "[anon"):
		return p.jitFunction(addr)
	case strings.HasPrefix(m.file, "["): // a special mapping, such as [vdso]
		return m.file
	}
	if b := p.loadImage(m); b != nil {
		if a, ok := b.linkAddress(addr - m.start + m.offset); ok {
			if name := b.functions.find(a); name != "" {
				if p.finder.demangled[name] == "" {
					p.finder.demangled[name] = demangleName(name)
				}
				return p.finder.demangled[name]
			}
		}
	}
	return "[" + normalizeName(path.Base(m.file)) + "]"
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
			return &Program{elfImage: b, file: file}
		}
		file.Close()
	}
	return nil
}

// jitFunction returns the name of a JIT-compiled function, from the perf map that JVMs write with
// -XX:+DumpPerfMapAtExit, jcmd PID Compiler.perfmap or an agent.
func (p *Process) jitFunction(addr uint64) string {
	name := p.jitSymbols.find(addr)
	if name == "" && time.Since(p.jitReadAt) > rereadInterval {
		p.jitReadAt = time.Now()
		// The inspected process controls this path, so do not block on a FIFO or follow a symlink.
		if file, err := os.OpenFile(p.dir+"/root/tmp/perf-"+p.innerPID()+".map",
			os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0); err == nil {
			defer file.Close()
			if st, err := file.Stat(); err == nil && st.Mode().IsRegular() && st.Size() != p.jitMapSize {
				p.jitSymbols = readPerfMap(file)
				p.jitMapSize = st.Size()
				name = p.jitSymbols.find(addr)
			}
		}
	}
	if name == "" {
		return UnknownFunction
	}
	return name
}

// innerPID returns the process's PID in its own PID namespace.
func (p *Process) innerPID() string {
	b, _ := os.ReadFile(p.dir + "/status")
	for line := range strings.Lines(string(b)) {
		if ids, ok := strings.CutPrefix(line, "NSpid:"); ok {
			if f := strings.Fields(ids); len(f) > 0 {
				return f[len(f)-1]
			}
		}
	}
	return path.Base(p.dir)
}
