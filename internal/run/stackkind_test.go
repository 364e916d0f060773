package run

import "testing"

func TestStackKindCategorizesStacksByFunctionNames(t *testing.T) {
	const futex = ";entry_SYSCALL_64_after_hwframe;do_syscall_64;__x64_sys_futex;do_futex;futex_wait;__futex_wait;futex_do_wait;schedule"
	for _, tt := range []struct {
		on     bool
		frames string
		want   string
	}{
		// Stacks of Go programs.
		{true, "runtime.gcBgMarkWorker;runtime.systemstack;runtime.gcBgMarkWorker.func2;runtime.gcDrain;runtime.scanobject", StackGC},
		{true, "main.run;encoding/xml.(*Encoder).Encode;runtime.mallocgc;runtime.gcAssistAlloc;runtime.systemstack", StackGC},
		{true, "main.run;encoding/xml.(*Encoder).Encode;runtime.mallocgc;asm_exc_page_fault;handle_mm_fault", StackSerialization},
		{true, "main.run;encoding/json.(*Encoder).Encode;net.(*conn).Write;do_syscall_64;ksys_write;vfs_write;sock_write_iter;tcp_sendmsg", StackNetwork},
		{true, "main.run;sync.(*Mutex).Lock;internal/sync.(*Mutex).lockSlow;sync.runtime_doSpin", StackLock},
		{true, "runtime.mcall;runtime.park_m;runtime.schedule;runtime.findRunnable", StackIdle},
		{true, "main.run;main.spin", StackOther},
		{false, "os.(*File).Sync;syscall.Syscall;do_syscall_64;do_fsync;vfs_fsync_range;fuse_fsync;request_wait_answer;schedule", StackFsync},
		{false, "os.(*File).Write;ksys_write;vfs_write;ext4_file_write_iter;generic_write_sync;vfs_fsync_range;schedule", StackFsync},
		{false, "os.(*File).Write;ksys_write;vfs_write;ext4_file_write_iter;balance_dirty_pages;schedule", StackFile},
		{false, "runtime.mcall;runtime.park_m;runtime.schedule;runtime.findRunnable;runtime.stopm;runtime.futexsleep;runtime.futex" + futex, StackIdle},
		{false, "runtime.lock2;runtime.futexsleep;runtime.futex" + futex, StackLock},
		{false, "runtime.gcStart;runtime.systemstack;runtime.stopTheWorldWithSema;runtime.notetsleep;runtime.futexsleep;runtime.futex" + futex, StackGC},
		{false, "runtime.findRunnable;runtime.netpoll;do_epoll_wait;ep_poll;schedule_hrtimeout_range", StackIdle},
		// Stacks of C, C++ and Rust programs.
		{false, RequestFrame + ";ProcSleep;WaitLatch;epoll_wait;do_epoll_wait;ep_poll", StackOther},
		{false, "main;work;pthread_mutex_lock;__lll_lock_wait" + futex, StackLock},
		{false, "main;pool::next;pthread_cond_wait" + futex, StackIdle},
		{false, "[server];[libc.so.6]" + futex, StackLock},
		{false, "Mutex::lock;[libc.so.6]" + futex + ";[condition]", StackIdle},
		{false, "main;recv;__sys_recvfrom;tcp_recvmsg;sk_wait_data;schedule_timeout", StackNetwork},
		{false, "std::thread::park;std::sys::sync::condvar" + futex, StackIdle},
		{true, "main;google::protobuf::MessageLite::SerializeToArray;memcpy", StackSerialization},
		{true, "main;serve;json_dump_value;memcpy", StackSerialization},
		{true, "main;serve;decode_request;read;ksys_read;vfs_read;sock_read_iter", StackNetwork},
		{true, "main;serde_json::ser::to_vec", StackSerialization},
		{false, "main;asm_exc_page_fault;handle_mm_fault;do_swap_page;folio_wait_bit", StackMemory},
		{true, "main;memset;asm_exc_page_fault;handle_mm_fault;clear_page_erms", StackMemory},
		{true, "main;vfs_read;filemap_read;try_to_free_mem_cgroup_pages;shrink_lruvec", StackMemory},
		// Stacks of the JVM.
		{true, "GC Thread#0;[libjvm.so]", StackGC},
		{false, "db.Store.put;ObjectMonitor::enter;PlatformEvent::park;pthread_cond_wait" + futex, StackLock},
		{false, "db.Store.put;java.util.concurrent.locks.AbstractQueuedSynchronizer.acquire;java.util.concurrent.locks.LockSupport.park;Unsafe_Park;pthread_cond_wait" + futex, StackLock},
		{false, "java.util.concurrent.ThreadPoolExecutor.getTask;ConditionObject.await;LockSupport.park;pthread_cond_wait" + futex, StackIdle},
		{false, "db.Store.put;SafepointSynchronize::block;pthread_cond_wait" + futex, StackGC},
		{true, "com.fasterxml.jackson.databind.ObjectMapper.writeValue", StackSerialization},
		{true, "shop.OrderCodec.encodeOrder;java.lang.StringBuilder.append", StackSerialization},
		// Stacks of Node.js and CPython.
		{true, "render;v8::internal::Builtin_JsonParse;v8::internal::Factory::NewFixedArray", StackSerialization},
		{true, "render;v8::internal::JsonStringify;v8::internal::Heap::CollectGarbage", StackGC},
		{true, "node::PlatformWorkerThread;v8::internal::ConcurrentMarking::RunMajor", StackGC},
		{true, "body-parser.jsonParser;express.next;priceBasket", StackOther},
		{true, "Login.check;BCryptPasswordEncoder.encode;BCrypt.hashpw", StackOther},
		{true, "render;json.encoder.JSONEncoder.encode;encoder_listencode_obj", StackSerialization},
		{true, "render;_pickle_dumps;save", StackSerialization},
		{true, "render;_Py_HandlePending;_PyGC_Collect;dict_traverse", StackGC},
		// An outer function does not classify the work of its callees.
		{true, "etcdserver.(*EtcdServer).doSerialize;mvcc.(*keyIndex).get;runtime.memmove", StackOther},
		{true, "etcdserver.(*EtcdServer).doSerialize", StackOther},
		{true, "org.apache.thrift.ProcessFunction.process;shop.Prices.compute;java.util.HashMap.get", StackOther},
		{true, "decodeToken;verifySignature", StackOther},
		{true, "example.com/jsonapi.(*Router).match", StackOther},
		{true, "main.hash;encoding/binary.bigEndian.Uint64", StackOther},
		{true, "main.serve;pb.(*Request).Unmarshal;runtime.mallocgc;asm_exc_page_fault;clear_page", StackSerialization},
		{false, "main.serve;pb.(*Request).Marshal;" + BreakpointFrame, StackSerialization},
		{false, "server.doSerialize;mvcc.Range;" + BreakpointFrame, StackOther},
		{true, "", StackOther},
		{false, "[other]", StackOther},
	} {
		if got := StackKind(tt.frames, tt.on); got != tt.want {
			t.Errorf("StackKind(%q, %v) = %s, want %s", tt.frames, tt.on, got, tt.want)
		}
	}
}

func BenchmarkStackKind(b *testing.B) {
	const frames = "runtime.goexit;main.serve;main.(*server).handle;main.(*server).apply;main.(*store).set;main.hash;runtime.memmove"
	for b.Loop() {
		StackKind(frames, true)
	}
}
