package symbols

import (
	"cmp"
	"os"
	"time"
)

// jvmNamesLifetime is how long names from a JVM's memory are cached. The JVM reuses the addresses of discarded code.
const jvmNamesLifetime = 10 * time.Second

// A jvmNames holds the names that have been read from a JVM's memory.
type jvmNames struct {
	*hotSpot
	since   time.Time           // when the caches were last emptied
	code    perfMap             // compiled methods and stubs
	methods map[uint64]string   // interpreted methods, by the address of their Method
	inlined map[uint64][]string // the methods that are inlined at each address
}

// interpretedMethodTag marks an entry of a stack that is the address of an interpreted Java method's Method, in place
// of an address in the interpreter. Its low bits let the entry be decremented like a return address.
const interpretedMethodTag = 1<<62 | 4

// withMemory calls f with a function that reads the process's memory, unless the memory cannot be opened. Each page is
// read at most once.
func (p *Process) withMemory(f func(memoryFunc)) {
	const pageBytes = 4096
	mem, err := os.Open(p.dir + "/mem")
	if err != nil {
		return
	}
	defer mem.Close()
	pages := map[uint64]byteView{}
	f(func(addr, size uint64) uint64 {
		start := addr &^ (pageBytes - 1)
		if pages[start] == nil {
			pages[start] = make(byteView, pageBytes)
			_, _ = mem.ReadAt(pages[start], int64(start)) // an unreadable page yields zeros
		}
		return pages[start].uint(addr-start, size)
	})
}

// refreshJVMNames starts to read names from the memory of a JVM, or discards those that may be outdated. It reports
// whether it did either.
func (p *Process) refreshJVMNames() bool {
	if p.jvm.hotSpot == nil && p.VM() == JVM {
		image := p.mainImage()
		p.withMemory(func(read memoryFunc) {
			p.jvm.hotSpot = readHotSpot(read, p.programBias+image.vmStructs, p.programBias+image.vmTypes)
		})
	}
	if p.jvm.hotSpot == nil || time.Since(p.jvm.since) < jvmNamesLifetime {
		return false
	}
	p.jvm = jvmNames{
		hotSpot: p.jvm.hotSpot, since: time.Now(), methods: map[uint64]string{}, inlined: map[uint64][]string{},
	}
	return true
}

// generatedCodeAt returns the generated code at an address. Its name is "" if it is not known.
func (p *Process) generatedCodeAt(addr uint64) jitCode {
	if p.jvm.hotSpot == nil {
		return p.jit.find(addr)
	}
	code := p.jvm.code.find(addr)
	if code.name == "" {
		p.withMemory(func(read memoryFunc) {
			if found, ok := p.jvm.codeAt(read, addr); ok {
				code = found
				p.jvm.code.add(code)
			}
		})
	}
	return code
}

// inlinedJavaMethods returns the methods that are inlined at an address, the innermost first. The caller must not
// change the result.
func (p *Process) inlinedJavaMethods(addr uint64) []string {
	code := p.generatedCodeAt(addr)
	names, known := p.jvm.inlined[addr]
	if known || !code.hasScopes {
		return names
	}
	p.withMemory(func(read memoryFunc) {
		for _, name := range p.jvm.inlinedAt(read, code.start, addr) {
			names = append(names, p.nameGeneratedCode(name))
		}
	})
	p.jvm.inlined[addr] = names
	return names
}

func (p *Process) isInterpretedMethod(entry uint64) bool {
	return p.jvm.hotSpot != nil && entry>>62 == 1
}

// interpretedMethodName returns the name of a stack's entry that has interpretedMethodTag.
func (p *Process) interpretedMethodName(entry uint64) string {
	method := entry &^ (interpretedMethodTag | 7)
	name, known := p.jvm.methods[method]
	if !known {
		name = jvmInterpreter
		p.withMemory(func(read memoryFunc) { name = cmp.Or(p.jvm.methodName(read, method), name) })
		p.jvm.methods[method] = name
	}
	return name
}

// jvmInterpreter is the name of the code that runs all interpreted methods.
const jvmInterpreter = "Interpreter"
