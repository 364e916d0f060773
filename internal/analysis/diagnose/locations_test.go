package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestStackIsLocatedByItsKindAndItsApplicationFunctions(t *testing.T) {
	const futex = ";__x64_sys_futex;futex_wait"
	for _, tt := range []struct {
		stack stackKey
		want  codeLocation
	}{
		{
			stackKey{"on", "example.org/shop/cart.sum[go.shape.int];encoding/xml.Marshal;a;b;runtime.memmove", "arrrr"},
			codeLocation{"", "on.serialization", "cart.sum", "xml.Marshal;…;runtime.memmove"},
		},
		{
			stackKey{"off", "[request];LockAcquire;ProcSleep;WaitLatch;epoll_wait", "raaar"},
			codeLocation{"", kindRequestWait, "LockAcquire", "ProcSleep;WaitLatch;epoll_wait"},
		},
		{
			stackKey{"off", "[request];com.shop.App.price;ObjectMonitor::enter" + futex + ";[mutex]", "rarrrr"},
			codeLocation{"", "off.lock", "App.price", "ObjectMonitor::enter"},
		},
		{
			stackKey{"on", "express.next;price;Builtins_ArrayMap;anonymous@app.js:7", "lara"},
			codeLocation{"", "on.other", "price", "anonymous@app.js:7"},
		},
		{stackKey{"on", "a;b;c;b;d;e", "aaaaaa"}, codeLocation{"", "on.other", "a;b;c;d;e", ""}},
		// A library is named only if no function of the application can be on the stack.
		{stackKey{"on", "go.etcd.io/bbolt.spill", "l"}, codeLocation{"", "on.other", "bbolt.spill", ""}},
		{stackKey{"on", "org.eclipse.jetty.Server.handle;[unknown]", "lr"}, codeLocation{kind: "on.other"}},
		{stackKey{"on", "_PyEval_EvalFrameDefault;PyObject_Free", "rr"}, codeLocation{kind: "on.other"}},
		// The stacks of older runs have no origins.
		{stackKey{"on", "serve;read", ""}, codeLocation{"", "on.other", "serve", "read"}},
		{stackKey{"on", "serve;read_config", ""}, codeLocation{"", "on.other", "serve;read_config", ""}},
		{stackKey{"on", "serve;asm_interrupt;helper", ""}, codeLocation{"", "on.other", "serve", ""}},
		{
			stackKey{"on", "thread_native_entry;Thread::call_run;JavaThread::thread_main_inner;thread_entry;" +
				"JavaCalls::call_helper;StubRoutines (1);Interpreter;I2C/C2I adapters;monitorenter Runtime1 stub", ""},
			codeLocation{kind: "on.other"},
		},
		{stackKey{"on", "[other];[gc]", ""}, codeLocation{kind: "on.gc"}},
		{stackKey{"off", "[request];f" + futex + ";[condition]", ""}, codeLocation{"", kindRequestWait, "f", ""}},
		{stackKey{"off", "[request];f;__x64_sys_fsync;do_fsync", ""}, codeLocation{"", "off.fsync", "f", ""}},
		{stackKey{"off", "[request];f;__x64_sys_clock_nanosleep", ""}, codeLocation{"", kindSleep, "f", ""}},
		{stackKey{"off", "[request];f;__x64_sys_recvfrom;tcp_recvmsg", ""}, codeLocation{"", kindReplyWait, "f", ""}},
	} {
		assertEqual(t, tt.stack.frames, tt.stack.location(), tt.want)
	}
}

func TestStackKindIsRefinedForAllocationsAndForWaitsOfRequests(t *testing.T) {
	for _, tt := range []struct {
		frames string
		onCPU  bool
		want   string
	}{
		{"f;runtime.mallocgc", true, kindAllocation},
		{"f;runtime.mallocgc;runtime.gcAssistAlloc", true, "on.gc"},
		{"[request];f", true, "on.other"},
		{"f;runtime.mallocgc", false, "off.other"},
		{"f;clock_nanosleep", false, "off.idle"},
		{"f;tcp_recvmsg", false, "off.network"},
		{"[request];f;vfs_read", false, "off.file"},
		{"[request];f;runtime.gcStart", false, "off.gc"},
		{"[request];f;pthread_mutex_lock", false, "off.lock"},
		{"[request];f;take_gil;[condition]", false, kindRuntimeWait},
		{"[request];f;time_sleep;take_gil;[condition]", false, kindRuntimeWait},
		{"[request];f;pg_usleep", false, kindSleep},
		{"[request];f;tcp_recvmsg", false, kindReplyWait},
		{"[request];f;do_sys_poll", false, kindReplyWait},
		{"[request];f;ep_poll", false, kindRequestWait},
	} {
		assertEqual(t, tt.frames, stackKind(tt.frames, tt.onCPU), tt.want)
	}
}

func TestStackIsSplitIntoApplicationFunctionsAndCallees(t *testing.T) {
	for _, tt := range []struct{ name, frames, origins, wantFunctions, wantCallees string }{
		{"an interrupt ends the stack", "f;memcpy;asm_interrupt;g", "arra", "f", "memcpy"},
		{"a second entry into the kernel", "f;ksys_read;a;asm_interrupt", "arrr", "f", ""},
		{"a system call on arm64", "f;el0_svc;a", "arr", "f", ""},
		{"a function that is named like a system call", "f;init_sys_tables", "aa", "f;init_sys_tables", ""},
		{"origins of the wrong length", "f;memcpy", "a", "f", "memcpy"},
		{"a library below the application", "f;lib", "al", "f", "lib"},
		{"a library between two functions", "f;lib;g", "ala", "f;g", ""},
		{"only a library", "start;lib;memcpy", "rlr", "lib", "memcpy"},
		{"a library and interpreted code", "lib;Interpreter", "lr", "", ""},
		{"only a runtime", "start;memcpy", "rr", "", ""},
		{"an unknown caller", "[unknown];f", "ra", "f", ""},
		{"an unknown callee", "f;[unknown];memcpy", "arr", "f", "[unnamed];memcpy"},
		{"interpreted JavaScript", "f;Builtins_InterpreterEntryTrampoline", "ar", "f", "[unnamed]"},
		{"interpreted code further down", "f;a;Interpreter;b", "arrr", "f", "a;b"},
		{"a frame in brackets", "f;[vdso]", "ar", "f", ""},
		{"frames that pass a call on", "f;PyObject_Vectorcall;sorted", "arr", "f", "sorted"},
		{"recursion", "f;g;f", "aaa", "f;g", ""},
		{"a wrapper of a wait", "f;WaitLatch;poll", "aar", "f", "WaitLatch;poll"},
		{"only wrappers of a wait", "ProcSleep;WaitLatch", "aa", "ProcSleep", "WaitLatch"},
		{"a callback", "f;anonymous@a.js:1;sort", "aar", "f", "anonymous@a.js:1;sort"},
		{"only a callback", "anonymous@a.js:1", "a", "anonymous@a.js:1", ""},
		{"nested callbacks", "anonymous@a.js:1;anonymous@a.js:2", "aa", "anonymous@a.js:1;anonymous@a.js:2", ""},
		{"three callees", "f;a;b;c", "arrr", "f", "a;b;c"},
		{"four callees", "f;a;b;c;d", "arrrr", "f", "a;…;d"},
	} {
		got := locate(run.Stack{Frames: tt.frames, Origins: tt.origins})
		assertEqual(t, tt.name, got, codeLocation{functions: tt.wantFunctions, callees: tt.wantCallees})
	}
}

func TestShortFunctionNameHasNoDirectoriesTypeArgumentsOrJavaPackage(t *testing.T) {
	for name, want := range map[string]string{
		"example.org/shop/cart.(*Cart).Add":         "cart.(*Cart).Add",
		"cart.(*List[example.org/shop.Item]).Add":   "cart.(*List).Add",
		"f[map[string]int]":                         "f",
		"render(views/cart.js)":                     "render(views/cart.js)",
		"com.example.shop.Cart.add":                 "Cart.add",
		"cart.Cart.Add":                             "cart.Cart.Add",
		"Matrix::operator/":                         "Matrix::operator/",
		"Matrix::operator[]":                        "Matrix::operator[]",
		"[unknown]":                                 "[unknown]",
		"cart.sum[go.shape.struct { a truncated na": "cart.sum[go.shape.struct { a truncated na",
	} {
		assertEqual(t, name, shortFunctionName(name), want)
	}
}

func TestOriginsOfAnOlderRunAreGuessedFromFunctionNames(t *testing.T) {
	names := []string{"serve", "runtime.main", "read", "read_config", "do_sys_open", "call stub", "stubborn"}
	assertEqual(t, "origins", guessOrigins(names), "arrarra")
}
