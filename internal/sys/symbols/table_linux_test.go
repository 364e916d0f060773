package symbols

import (
	"debug/elf"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// somewhere is an arbitrary function whose address the tests resolve.
//
//go:noinline
func somewhere() int { return 1 }

// TestAddressInThisProgramResolvesToFunctionName looks up a function through /proc/PID/maps, as for any process, and
// then in Go's own function table, which stripped programs have too.
func TestAddressInThisProgramResolvesToFunctionName(t *testing.T) {
	const want = "brownout/internal/sys/symbols.somewhere"
	addr := uint64(reflect.ValueOf(somewhere).Pointer())
	if got := NewSymbolizer().Process(os.Getpid()).FunctionName(addr + 1); got != want {
		t.Errorf("Function = %q, want %q", got, want)
	}
	f, err := elf.Open("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if f.Type != elf.ET_EXEC {
		t.Skip("needs a program at a fixed address: this one is position-independent")
	}
	all, err := readGoFunctions(f)
	if !slices.ContainsFunc(all, func(fn goFunction) bool { return fn.start == addr && fn.name == want }) {
		t.Errorf("Go's table lacks %s at %#x: %v", want, addr, err)
	}
}

func TestSymbolsOfAProcessCanBeLoadedBeforeTheFirstLookup(t *testing.T) {
	f := NewSymbolizer()
	f.Preload(os.Getpid())
	m := f.Process(os.Getpid()).mappingAt(uint64(reflect.ValueOf(somewhere).Pointer()))
	if m == nil || f.binaries[m.id] == nil {
		t.Errorf("the symbols of this program (%+v) were not read", m)
	}
}

func TestParseKallsymsPerfMapAndProcMaps(t *testing.T) {
	kernel := readKallsyms(strings.NewReader("ffffffff81000000 T _text\nffffffff81000010 t do_fsync.isra.0\nffffffff81000020 D data\nffffffffc0000000 t fuse_fsync\t[fuse]\n"))
	for _, tt := range []struct {
		in   symbolTable
		addr uint64
		want string
	}{
		{kernel, 0xffffffff81000018, "do_fsync"},
		{kernel, 0xffffffffc0000001, "fuse_fsync"},
		{kernel, 1, ""},
	} {
		if got := tt.in.find(tt.addr); got != tt.want {
			t.Errorf("find(%#x) = %q, want %q", tt.addr, got, tt.want)
		}
	}
	ms := parseMaps("00400000-00452000 r-xp 00001000 08:02 173521 /usr/bin/a b (deleted)\n00651000-00652000 r--p 00051000 08:02 173521 /usr/bin/dbus\n7f00-7f10 rwxp 0 00:00 0 \n")
	if len(ms) != 2 || ms[0] != (mapping{0x400000, 0x452000, 0x1000, "/usr/bin/a b", "08:02 173521"}) ||
		ms[1].file != "" {
		t.Errorf("parseMaps = %+v", ms)
	}
}

func TestCPlusPlusAndRustSymbolNamesAreDemangled(t *testing.T) {
	for name, want := range map[string]string{
		"_ZN13ObjectMonitor5enterEP10JavaThread":                       "ObjectMonitor::enter",
		"_ZNK6google8protobuf11MessageLite16SerializeToArrayEPvi.cold": "google::protobuf::MessageLite::SerializeToArray",
		"_ZN10serde_json3ser6to_vec17h0123456789abcdefE":               "serde_json::ser::to_vec",
		"_RNvNtCs1234_10serde_json3ser6to_vec":                         "serde_json::ser::to_vec",
		"main.(*server).handle":                                        "main.(*server).handle",
		"_Zbroken":                                                     "_Zbroken",
	} {
		if got := demangleName(name); got != want {
			t.Errorf("demangled(%s) = %q, want %q", name, got, want)
		}
	}
}
