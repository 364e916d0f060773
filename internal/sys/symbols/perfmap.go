package symbols

import (
	"bufio"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
)

// A perfMap holds the code that a JIT compiler or an interpreter has listed in /tmp/perf-PID.map. Runtimes reuse the
// addresses of discarded code, so an entry replaces the earlier entries that it overlaps.
type perfMap struct {
	pages map[uint64][]jitCode // the entries that cover part of each page, with their names as in the file
}

// A jitCode is a piece of generated code.
type jitCode struct {
	function
	frameBytes uint64 // size of its stack frame, including the return address; 0 if it is not known
	hasScopes  bool   // whether the code is a compiled Java method, which describes its inlined methods
}

// Limits of a perfMap, whose input another process controls.
const (
	perfMapPageBytes = 4096
	maxPerfMapPages  = 1 << 18
	maxJITCodeBytes  = 4 << 20
	maxPerfMapLine   = 8 << 10
)

// read adds the lines of a perf map, each of which has a start address, a size and a name. It returns the number of
// bytes that it has consumed, which excludes a half-written last line.
func (m *perfMap) read(r io.Reader) (consumed int64) {
	lines := bufio.NewReaderSize(r, maxPerfMapLine)
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil && len(line) < maxPerfMapLine {
			return consumed
		}
		consumed += int64(len(line))
		start, rest, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		size, name, ok := strings.Cut(rest, " ")
		addr, err1 := strconv.ParseUint(strings.TrimPrefix(start, "0x"), 16, 63)
		length, err2 := strconv.ParseUint(strings.TrimPrefix(size, "0x"), 16, 63)
		if ok && err1 == nil && err2 == nil && length > 0 && length <= maxJITCodeBytes {
			m.add(jitCode{function: function{addr, addr + length, name}})
		}
	}
}

func (m *perfMap) add(f jitCode) {
	if m.pages == nil || len(m.pages) > maxPerfMapPages {
		m.pages = map[uint64][]jitCode{}
	}
	overlaps := func(old jitCode) bool { return old.start < f.end && f.start < old.end }
	for page := f.start / perfMapPageBytes; page*perfMapPageBytes < f.end; page++ {
		m.pages[page] = append(slices.DeleteFunc(m.pages[page], overlaps), f)
	}
}

// find returns the code at an address, or the zero value.
func (m *perfMap) find(addr uint64) jitCode {
	for _, f := range m.pages[addr/perfMapPageBytes] {
		if f.start <= addr && addr < f.end {
			return f
		}
	}
	return jitCode{}
}

// anonymousPrefix begins the name of a JavaScript function that has none. The file's name and the line follow.
const anonymousPrefix = "anonymous@"

// v8FunctionTags lists the tags with which the versions of V8 begin the name of a JavaScript function.
var v8FunctionTags = []string{"JS", "LazyCompile", "Function", "InterpretedFunction", "Script", "Eval"}

// v8RegExpPrefixes lists how the versions of V8 begin the name of a compiled regular expression.
var v8RegExpPrefixes = []string{"RegExp:", "RegExp.>", "RegExp.<"}

// parseJITName returns the function that a name in a perf map stands for, without its arguments and file. Functions of
// JavaScript and Python that are not the application's own keep their module, so that equal names stay apart.
func parseJITName(entry string) (string, Origin) {
	if rest, ok := strings.CutPrefix(entry, "py::"); ok {
		return parsePythonName(rest)
	}
	tag, rest, _ := strings.Cut(entry, ":")
	switch {
	case slices.Contains(v8FunctionTags, tag):
		return parseJavaScriptName(rest)
	case tag == "Builtin", tag == "BytecodeHandler":
		return "Builtins_" + rest, FromRuntime // as in the executable's symbol table
	case hasAnyPrefix(entry, v8RegExpPrefixes):
		return "RegExp", FromRuntime // the rest is the pattern, which may contain users' data
	}
	// Java has two forms: "Ljava/util/ArrayList;::add" and "void java.util.ArrayList.add(java.lang.Object)".
	if class, method, ok := strings.Cut(entry, ";::"); ok {
		name := strings.ReplaceAll(strings.TrimPrefix(class, "L"), "/", ".") + "." + method
		return name, javaOrigin(name)
	}
	if head, _, ok := strings.Cut(entry, "("); ok && strings.Contains(head, ".") {
		name := head[strings.LastIndexByte(head, ' ')+1:]
		return name, javaOrigin(name)
	}
	return entry, FromRuntime
}

// parseJavaScriptName parses a name such as "*rotateLog /srv/app.js:3:19". The first character marks the compiler.
func parseJavaScriptName(entry string) (string, Origin) {
	entry = strings.TrimLeft(entry, "*~^+'?")
	at := strings.LastIndexByte(entry, ' ')
	if beforePath := strings.Index(entry, " /"); beforePath >= 0 { // a path may contain spaces
		at = beforePath
	}
	if at < 0 {
		return entry, FromLibrary // WebAssembly has no source file
	}
	name, location := entry[:at], entry[at+1:]
	if name == "" {
		file, position, _ := strings.Cut(path.Base(strings.TrimPrefix(location, "node:")), ":")
		line, _, _ := strings.Cut(position, ":")
		name = anonymousPrefix + file + ":" + line
	}
	if module, ok := strings.CutPrefix(location, "node:"); ok {
		module, _, _ = strings.Cut(module, ":")
		return "node:" + module + "." + name, FromRuntime
	}
	const dependencies = "/node_modules/"
	if at := strings.LastIndex(location, dependencies); at >= 0 {
		module, rest, _ := strings.Cut(location[at+len(dependencies):], "/")
		if strings.HasPrefix(module, "@") { // a scope, which the package's name follows
			module, _, _ = strings.Cut(rest, "/")
		}
		return module + "." + name, FromLibrary
	}
	return name, FromApplication
}

// parsePythonName parses a name such as "Basket.price:/srv/app.py". A generator expression or a lambda gets the name of
// the function that contains it.
func parsePythonName(entry string) (string, Origin) {
	name, file, _ := strings.Cut(entry, ":")
	name = strings.ReplaceAll(name, ".<locals>", "")
	name, _, _ = strings.Cut(name, ".<")
	withModule := func(file string) string {
		module := strings.TrimSuffix(strings.TrimSuffix(file, ".py"), "/__init__")
		return strings.ReplaceAll(module, "/", ".") + "." + name
	}
	if _, rest, ok := strings.Cut(file, "-packages/"); ok { // site-packages or dist-packages
		return withModule(rest), FromLibrary
	}
	if module, ok := strings.CutPrefix(file, "<frozen "); ok {
		return withModule(strings.TrimSuffix(module, ">")), FromRuntime
	}
	for _, directory := range []string{"/lib/python3", "/lib64/python3"} {
		if _, rest, ok := strings.Cut(file, directory); ok {
			_, rest, _ = strings.Cut(rest, "/") // skip the minor version
			return withModule(rest), FromRuntime
		}
	}
	return name, FromApplication
}
