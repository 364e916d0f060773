package symbols

import (
	"debug/elf"
	"errors"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// fakeProgram returns a program with native functions, and then Go functions, at every 0x100 bytes.
func fakeProgram(native []string, inGo ...goFunction) *Program {
	var all []function
	add := func(name string) function {
		start := uint64(len(all)+1) * 0x100
		all = append(all, function{start, start + 0x100, name})
		return all[len(all)-1]
	}
	for _, name := range native {
		add(name)
	}
	for i := range inGo {
		inGo[i].function = add(inGo[i].name)
		inGo[i].probeAddr = inGo[i].start
	}

	return &Program{
		elfImage: &elfImage{
			functions: newSymbolTable(all), execSegments: []elf.ProgHeader{{Filesz: 1 << 20}},
			goBuild: &debug.BuildInfo{GoVersion: NewestGoRelease + ".2"},
		},
		machine: elf.EM_X86_64, goFunctions: inGo,
		goRuntime: func() (GoRuntime, error) { return GoRuntime{TrapFrameBytes: 160}, nil },
	}
}

func goFunc(name string, inlined ...string) goFunction {
	return goFunction{function: function{name: name}, inlinedNames: inlined}
}

func fakeStore() *Program {
	return fakeProgram(
		[]string{
			"setCommand", "setCommand.cold", "write", "_ZN2db4File5writeEv", "_ZN2db3Log6AppendEi", "_ZN2db3Log6AppendEl",
			"_ZN5store6encode17h0123456789abcdefE", "_ZN1s14Store$LT$T$GT$3get17h568f05cdab30bff3E",
			"_ZN36_$LT$s..Json$u20$as$u20$s..Codec$GT$6decode17h7f9eb37ce323a5dcE",
			"_ZN2db3LogD2Ev", "_ZN2db3CmpclEv", "rest.part.0", "io::<impl db::Table>::scan",
			"lookup", "lookup.constprop.0.isra.0", "_ZN2db3Log6AppendEi.part.0",
		},
		goFunc("example.com/mvcc.(*txn).put", "example.com/mvcc.tiny"), goFunc("example.com/bolt.(*node).put"),
		goFunc("example.com/a/log.Sync"), goFunc("example.com/b/log.Sync"),
		goFunc("main.sum[go.shape.int]"), goFunc("main.sum[go.shape.string]"),
		goFunc("main.(*server).apply"), goFunction{function: function{name: "main.(*outer).apply"}, isWrapper: true},
		goFunc("runtime.mallocgc"), goFunc("sync.runtime_procUnpin"),
		goFunction{function: function{name: "hash/crc32.castagnoliSSE42"}, isAssembly: true},
	)
}

func TestResolveFindsEveryVersionOfOneFunction(t *testing.T) {
	for _, tt := range []struct {
		name, want      string
		sites           int
		blocksGoroutine bool
	}{
		{"setCommand", "setCommand", 1, false},
		{"write", "write", 1, false},
		{"File::write", "db::File::write", 1, false},
		{"Append", "db::Log::Append", 2, false},
		{"store::encode", "store::encode", 1, false},
		{"Store::get", "s::Store<T>::get", 1, false},
		{"Json::decode", "<s::Json as s::Codec>::decode", 1, false},
		{"Table::scan", "io::<impl db::Table>::scan", 1, false},
		{"Log::~Log", "db::Log::~Log", 1, false},
		{"Cmp::operator()", "db::Cmp::operator()", 1, false},
		{"rest", "rest.part.0", 1, false},
		{"lookup", "lookup", 2, false},
		{"(*txn).put", "example.com/mvcc.(*txn).put", 1, true},
		{"txn.put", "example.com/mvcc.(*txn).put", 1, true},
		{"sum", "main.sum[go.shape.int]", 2, true},
		{"apply", "main.(*server).apply", 1, true},
		{"outer.apply", "main.(*outer).apply", 1, true},
		{"mallocgc", "runtime.mallocgc", 1, false},
		{"runtime_procUnpin", "sync.runtime_procUnpin", 1, false},
		{"castagnoliSSE42", "hash/crc32.castagnoliSSE42", 1, false},
	} {
		sites, err := Programs{fakeStore()}.Resolve(tt.name)
		if len(sites) != tt.sites || sites[0].Function != tt.want || (sites[0].Go != GoRuntime{}) != tt.blocksGoroutine {
			t.Errorf("Resolve(%q) = %+v, %v; want %+v", tt.name, sites, err, tt)
		}
	}
}

func TestResolveExplainsARefusalAndSuggestsNamesThatWork(t *testing.T) {
	jvm, arm, oldGo := fakeStore(), fakeStore(), fakeStore()
	newGo, libc := fakeStore(), fakeProgram([]string{"memcpy"})
	newGo.goBuild.GoVersion = "go1.99.0 X:fast"
	libc.indirectFunctions = []uint64{0x100}
	jvm.runtime = JVM
	arm.machine = elf.EM_AARCH64
	oldGo.goBuild = &debug.BuildInfo{GoVersion: "go1.16.3"}
	oldGo.goRuntime = func() (GoRuntime, error) { return GoRuntime{}, errUnknownGoRuntime }

	for _, tt := range []struct {
		program   *Program
		name, why string
		nearest   []string
	}{
		{fakeStore(), "setComand", "no function", []string{"setCommand"}},
		{fakeStore(), "(*txn).Put", "no function", []string{"mvcc.(*txn).put", "bolt.(*node).put"}},
		{fakeStore(), "wirte", "no function", []string{"write", "db::File::write"}},
		{fakeStore(), "put", "ambiguous", []string{"bolt.(*node).put", "mvcc.(*txn).put"}},
		{fakeStore(), "log.Sync", "ambiguous", []string{"example.com/a/log.Sync", "example.com/b/log.Sync"}},
		{fakeStore(), "tiny", "inlined", []string{"mvcc.(*txn).put"}},
		{jvm, "DataTree.processTxn", "JIT-compiled or interpreted method (JVM)", nil},
		{arm, "setCommand", "aarch64", nil},
		{arm, "missing", "aarch64", nil},
		{libc, "memcpy", "indirect", nil},
		{newGo, "txn.put", "go1.99.0", nil},
		{oldGo, "txn.put", "go1.16.3", nil},
	} {
		_, err := Programs{tt.program}.Resolve(tt.name)
		refusal, ok := errors.AsType[*NameError](err)
		if !ok || !strings.Contains(refusal.Why, tt.why) || !slices.Equal(refusal.Nearest, tt.nearest) {
			t.Errorf("Resolve(%q) = %#v; want %q and the names %q", tt.name, err, tt.why, tt.nearest)
		}
	}
}
