package symbols

import (
	"bytes"
	"debug/elf"
	bin "encoding/binary"
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestGoFunctionsHaveNamesDespiteADamagedSymbolTable(t *testing.T) {
	image, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	first := image[bin.NativeEndian.Uint64(image[40:]):] // make section 0 a symbol table without a string table
	bin.NativeEndian.PutUint32(first[4:], uint32(elf.SHT_SYMTAB))
	bin.NativeEndian.PutUint64(first[32:], elf.Sym64Size)
	b, err := readBinary(bytes.NewReader(image))
	if err != nil {
		t.Fatal(err)
	}
	if want := reflect.TypeFor[Symbolizer]().PkgPath() + ".readBinary"; !strings.Contains(b.functions.names, want) {
		t.Errorf("%d functions, and %s is not among them", len(b.functions.entries), want)
	}
}
