package diagnose

import "testing"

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
		{stackKey{"on", "a;b;c;b;d;e", "aaaaaa"}, codeLocation{"", "on.other", "b;c;d;e", ""}},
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
