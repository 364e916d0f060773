package symbols

import (
	"strings"
	"testing"
)

func TestPerfMapNamesAreReducedToAFunctionAndItsOrigin(t *testing.T) {
	for _, tt := range []struct {
		entry, name string
		origin      Origin
	}{
		{"void com.shop.App.price(int, java.lang.String)", "com.shop.App.price", FromApplication},
		{"void App$$Lambda$1/0x0800.handle(int)", "App$$Lambda$1/0x0800.handle", FromRuntime},
		{"Ljava/util/List;::size", "java.util.List.size", FromRuntime},
		{"void io.netty.Loop.run()", "io.netty.Loop.run", FromLibrary},
		{"Interpreter", "Interpreter", FromRuntime},
		{"JS:*rotateLog /my app/app.js:3:19", "rotateLog", FromApplication},
		{"LazyCompile:~get total file:///srv/app.mjs:3:19", "get total", FromApplication},
		{"JS:^ /srv/app.js:9:30", "anonymous@app.js:9", FromApplication},
		{"JS:~zlibBufferSync node:zlib:168:24", "node:zlib.zlibBufferSync", FromRuntime},
		{"JS:*next /srv/node_modules/@koa/router/lib/index.js:1:1", "router.next", FromLibrary},
		{"Builtin:ArrayMap", "Builtins_ArrayMap", FromRuntime},
		{"RegExp:^a.(b)", "RegExp", FromRuntime},
		{"RegExp.> src: 'alice@example.org' flags: 'i'", "RegExp", FromRuntime},
		{"RegExp.> src: '^a.(b)' flags: ''", "RegExp", FromRuntime},
		{"py::Basket.price.<locals>.<genexpr>:/srv/app.py", "Basket.price", FromApplication},
		{"py::dumps:/usr/lib/python3.12/json/__init__.py", "json.dumps", FromRuntime},
		{"py::Flask.run:/env/lib/python3.12/site-packages/flask/app.py", "flask.app.Flask.run", FromLibrary},
		{"py::_run_code:<frozen runpy>", "runpy._run_code", FromRuntime},
	} {
		if name, origin := parseJITName(tt.entry); name != tt.name || origin != tt.origin {
			t.Errorf("parseJITName(%q) = %q, %d, want %q, %d", tt.entry, name, origin, tt.name, tt.origin)
		}
	}
}

func TestLaterPerfMapEntryReplacesThoseThatItOverlaps(t *testing.T) {
	const complete = "0x1000 0x100 old\n1100 10 kept\nff0 20 new\n"
	var m perfMap
	if got := m.read(strings.NewReader(complete + "2000 10 half")); got != int64(len(complete)) {
		t.Errorf("consumed %d bytes, want %d", got, len(complete))
	}
	for addr, want := range map[uint64]string{0xff0: "new", 0x100f: "new", 0x1010: "", 0x1100: "kept", 0x2000: ""} {
		if got := m.find(addr).name; got != want {
			t.Errorf("find(%#x) = %q, want %q", addr, got, want)
		}
	}
}

func FuzzPerfMap(f *testing.F) {
	f.Add("10 10 JS:* /a.js:1:1\n20 10 py::f:/lib/python3\n7fffffffffffffff 10 void A.b()\n", uint64(0x10))
	f.Fuzz(func(t *testing.T, text string, addr uint64) {
		var m perfMap
		if consumed := m.read(strings.NewReader(text)); consumed > int64(len(text)) {
			t.Errorf("consumed %d of %d bytes", consumed, len(text))
		}
		parseJITName(m.find(addr).name)
	})
}
