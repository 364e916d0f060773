// Reports the scheduler and socket events of groups of processes. event.go describes each event.
//
// The reader grants a budget of events. When that is spent, tracing pauses: each thread and socket then reports a few
// more events from its own credit, so that requests in progress are seen to their end however long they wait. Its last
// event is a CUT.
#include "frames.h"
#include "task.h"

enum { RUN = 1, PREEMPT, SLEEP, WAKE, FORK, EXIT, CUT_THREAD, PAUSE,
       ARRIVE, READ, READ_NOTHING, WRITE, SENT, CONNECT, CONNECTED, CLOSE, CUT_SOCKET };
enum { IN_FUTEX = 1, IN_LOCK, IN_EPOLL, IN_POLL, IN_SLEEP, IN_CHILD, IN_PIPE, IN_RECEIVE, IN_SEND,
       IN_FILE, IN_SYNC, IN_MEMORY, IN_STOP };
enum { THROTTLED = 1, TIMER = 2, ACCEPTED = 4, EARLY = 8, PENDING = 16,
       NAGLE = 32, CORK = 64, WINDOW = 128, CONGESTION = 256 };
enum { TCP = 1, UDP, UNIX };
enum { THREAD_CREDIT = 192, OUTGOING_CREDIT = 96, ACCEPTED_CREDIT = 12 };

struct event {
	u64 time, socket, arg, goroutine;
	u32 tid, pid, other, netns;
	u16 group, flags, local_port, remote_port;
	u8 kind, in, protocol, frames;
	u16 records[2];
	u8 data[64];
};

struct thread {
	u32 group; // first, for the loader
	u32 tid, pid;
	int credit;
};

// A softirq and a thread can write these members at once. That misplaces an arrival, and the next read repairs it.
struct socket {
	u64 id;      // 0 until a traced thread uses it
	u64 arrived; // when the oldest unread data arrived, or 0
	u32 first;   // their TCP sequence number, which reveals a read that was not seen
	int credit;
	u8 protocol; // 0 for a socket that is ignored or closed
	bool accepted, early, unsent, unanswered;
	struct framing framing;
};

struct {
	NUMBER(type, MAP_TASK_STORAGE);
	NUMBER(map_flags, NO_PREALLOC);
	TYPE(key, int);
	TYPE(value, struct thread);
} bo_tasks SEC(".maps");

struct {
	NUMBER(type, MAP_SK_STORAGE);
	NUMBER(map_flags, NO_PREALLOC);
	TYPE(key, int);
	TYPE(value, struct socket);
} bo_sockets SEC(".maps");

struct {
	NUMBER(type, MAP_PERCPU_ARRAY);
	NUMBER(max_entries, 1);
	TYPE(key, u32);
	TYPE(value, u64);
} bo_in_timer SEC(".maps");

struct {
	NUMBER(type, MAP_RINGBUF);
	NUMBER(max_entries, 4 << 20);
} bo_events SEC(".maps");

const volatile u32 pid_namespace; // inode of the reader's

volatile u64 tracing; // the reader sets it, and the event that reaches the limit clears it
volatile u64 limit;
u64 spent, dropped;

INLINE void submit(struct event *e)
{
	if (ringbuf_output(&bo_events, e, sizeof(*e), NO_WAKEUP))
		__sync_fetch_and_add(&dropped, 1);
}

// emit reports an event of the thread or socket that has the credit.
static __attribute__((noinline)) void emit(struct event *e, int *credit)
{
	e->time = ktime_get_ns();
	submit(e);
	__sync_fetch_and_add(&spent, 1);
	if (tracing) {
		*credit = !e->socket ? THREAD_CREDIT : e->flags & ACCEPTED ? ACCEPTED_CREDIT : OUTGOING_CREDIT;
		if (spent < limit)
			return;
		tracing = 0;
		e->kind = PAUSE;
		submit(e);
	} else if (--*credit <= 0) {
		e->kind = e->socket ? CUT_SOCKET : CUT_THREAD;
		submit(e);
	}
}

#define LIVE(p) ((p) && (tracing || (p)->credit > 0))

// pid_number returns the reader's number for a struct pid, or 0. It is global, so the verifier checks it only once.
__attribute__((noinline)) int pid_number(u64 address)
{
	struct pid *pid = (void *)address;
	u32 levels = PEEK(pid->level);
	void *numbers = &pid->numbers;
	for (u32 i = 0; i < 6 && i <= levels; i++) {
		struct upid *id = numbers + i * sizeof(*id);
		struct pid_namespace *ns = PEEK(id->ns);
		if (PEEK(ns->ns.inum) == pid_namespace)
			return PEEK(id->nr);
	}
	return 0;
}

INLINE u32 number_of(struct task_struct *task)
{
	return pid_number((u64)PEEK(task->thread_pid));
}

INLINE struct thread *stored(struct task_struct *task)
{
	return task->bpf_storage ? task_storage_get(&bo_tasks, task, 0, 0) : 0;
}

INLINE struct thread *inherit(struct task_struct *task, struct thread *from)
{
	struct thread first = {.group = from->group};
	return task_storage_get(&bo_tasks, task, &first, CREATE);
}

// thread_of returns a task's entry, or 0 if its process is in no group.
INLINE struct thread *thread_of(struct task_struct *task)
{
	struct thread *t = stored(task);
	if (!t) {
		struct thread *leader = stored(task->group_leader);
		t = leader ? inherit(task, leader) : 0;
	}
	if (t && !t->tid) {
		t->pid = number_of(task->group_leader);
		t->tid = number_of(task);
	}
	return t;
}

#define EVENT(what, t) {.kind = what, .tid = (t)->tid, .pid = (t)->pid, .group = (t)->group}

// at_breakpoint reports whether a tracer holds the thread after a trap, and not because its process was stopped.
INLINE int at_breakpoint(struct task_struct *task)
{
	int signal = 0;
	void *stop = task->last_siginfo; // set only during a ptrace stop; it begins with the signal's number
	if (stop)
		probe_read_kernel(&signal, sizeof(signal), stop);
	return signal == SIGTRAP;
}

INLINE u8 sleeps_in(struct task_struct *task, u32 state, u64 *futex)
{
	if (at_breakpoint(task))
		return IN_SLEEP;
	if (state & (TASK_STOPPED | TASK_TRACED | TASK_FROZEN) || (EXISTS(task->frozen) && BITS(task, frozen)))
		return IN_STOP;
	struct call call = call_in(task_pt_regs(task));
	if (call.number == -1 || in_memstall(task))
		return IN_MEMORY;
	u8 class = class_of(call.number);
	switch (class) {
	case CALL_READ:
	case CALL_WRITE:
		switch (fd_type(task, call.args[0])) {
		case FD_SOCKET: return class == CALL_READ ? IN_RECEIVE : IN_SEND;
		case FD_SYNC_FILE: return class == CALL_READ ? IN_FILE : IN_SYNC;
		case FD_FILE: return IN_FILE;
		}
		return IN_PIPE;
	case CALL_FUTEX:
		*futex = call.args[0];
		return IN_FUTEX;
	case CALL_SYNC: return IN_SYNC;
	case CALL_FILE:
	case CALL_METADATA: return IN_FILE;
	case CALL_FCNTL:
	case CALL_LOCK: return IN_LOCK;
	case CALL_EPOLL: return IN_EPOLL;
	case CALL_POLL: return call.args[0] ? IN_POLL : IN_SLEEP; // without descriptors, it only sleeps
	case CALL_SLEEP: return IN_SLEEP;
	case CALL_CHILD: return IN_CHILD;
	case CALL_RECEIVE: return IN_RECEIVE;
	case CALL_SENDTO:
	case CALL_SENDMSG: return IN_SEND;
	}
	return BITS(task, in_iowait) ? IN_FILE : 0;
}

SEC("tp_btf/sched_switch") int bo_switch(u64 *args)
{
	struct task_struct *prev = (void *)args[1];
	struct thread *t = thread_of(prev);
	if (LIVE(t)) {
		struct event e = EVENT(SLEEP, t);
		u32 state = args[3];
		if (args[0] & 1 || !state) {
			e.kind = PREEMPT;
			e.flags = throttled(prev) ? THROTTLED : 0;
		} else if (state & TASK_DEAD) {
			e.kind = EXIT;
		} else {
			e.in = sleeps_in(prev, state, &e.arg);
		}
		probe_read_kernel(e.data, 16, &prev->comm);
		emit(&e, &t->credit);
	}
	t = thread_of((void *)args[2]);
	if (LIVE(t)) {
		struct event e = EVENT(RUN, t);
		emit(&e, &t->credit);
	}
	return 0;
}

INLINE u64 *in_timer(void)
{
	u32 zero = 0;
	return map_lookup_elem(&bo_in_timer, &zero);
}

INLINE int mark_timer(u64 inside)
{
	u64 *mark = in_timer();
	if (mark)
		*mark = inside;
	return 0;
}

SEC("tp_btf/hrtimer_expire_entry") int bo_timer(u64 *args) { return mark_timer(1); }
SEC("tp_btf/hrtimer_expire_exit") int bo_timer_end(u64 *args) { return mark_timer(0); }

// sched_waking runs in the waker's context.
SEC("tp_btf/sched_waking") int bo_waking(u64 *args)
{
	struct task_struct *task = (void *)args[0];
	struct thread *t = thread_of(task);
	if (!LIVE(t))
		return 0;
	struct event e = EVENT(WAKE, t);
	u64 futex;
	e.in = sleeps_in(task, 0, &futex); // the start of the sleep may not have been reported
	e.flags = throttled(task) ? THROTTLED : 0;
	struct task_struct *current = get_current_task_btf();
	struct thread *waker = stored(current);
	u64 *timer = in_timer();
	if (timer && *timer) {
		e.flags |= TIMER;
	} else if (waker && waker->group == t->group) {
		e.other = waker->tid;
	} else if (current->pid && (e.in == IN_FUTEX || e.in == IN_LOCK || e.in == IN_PIPE)) {
		// An interrupt can end any other sleep, and the current task is then a bystander.
		e.arg = number_of(current->group_leader);
		probe_read_kernel(e.data, 16, &current->comm);
	}
	emit(&e, &t->credit);
	return 0;
}

SEC("tp_btf/sched_process_fork") int bo_fork(u64 *args)
{
	struct thread *parent = thread_of((void *)args[0]);
	if (!parent || !inherit((void *)args[1], parent) || !LIVE(parent))
		return 0;
	struct thread *t = thread_of((void *)args[1]);
	if (!t)
		return 0;
	struct event e = EVENT(FORK, t);
	e.other = parent->tid;
	t->credit = parent->credit;
	emit(&e, &t->credit);
	return 0;
}

INLINE struct socket *socket_of(struct sock *sk)
{
	return sk->sk_bpf_storage ? sk_storage_get(&bo_sockets, sk, 0, 0) : 0;
}

// unix_name returns the listener's address, which an accepted socket shares. A socket pair has none.
INLINE struct unix_address *unix_name(struct sock *sk, bool accepted)
{
	struct unix_sock *u = (void *)sk;
	if (!accepted)
		u = (void *)PEEK(u->peer);
	return u ? PEEK(u->addr) : 0;
}

// identify finds a socket's protocol and role without having seen its handshake.
INLINE void identify(struct sock *sk, struct socket *s)
{
	u16 family = sk->__sk_common.skc_family;
	s->id = ktime_get_ns() << 10 | get_smp_processor_id();
	if (family == AF_UNIX) {
		bool outgoing = unix_name(sk, 0);
		s->accepted = !outgoing && sk->sk_type == SOCK_STREAM && unix_name(sk, 1);
		s->protocol = outgoing || s->accepted ? UNIX : 0;
	} else if (family != AF_INET && family != AF_INET6) {
		return;
	} else if (sk->sk_protocol == IPPROTO_TCP) {
		s->protocol = TCP;
		s->accepted = sk->sk_max_ack_backlog; // copied from the listener
	} else if (sk->sk_protocol == IPPROTO_UDP) {
		bool serves = !sk->__sk_common.skc_dport && BITS(sk, sk_userlocks) & SOCK_BINDPORT_LOCK;
		s->protocol = serves ? 0 : UDP;
	}
}

INLINE void map_ipv4(u8 *to, u32 address)
{
	((u32 *)to)[2] = 0xffff0000;
	((u32 *)to)[3] = address;
}

// destination reads the address that the current sendto or sendmsg names.
INLINE void destination(struct event *e)
{
	struct call call = call_in(task_pt_regs(get_current_task_btf()));
	struct { u16 family, port; u32 ipv4; } to;
	void *name = (void *)call.args[4];
	if (class_of(call.number) == CALL_SENDMSG)
		probe_read_user(&name, sizeof(name), (void *)call.args[1]);
	probe_read_user(&to, sizeof(to), name);
	e->remote_port = __builtin_bswap16(to.port);
	if (to.family == AF_INET)
		map_ipv4(e->data + 16, to.ipv4);
	else
		probe_read_user(e->data + 16, 16, name + sizeof(to));
}

INLINE void describe(struct event *e, struct sock *sk, struct socket *s)
{
	e->protocol = s->protocol;
	if (s->protocol == UNIX) {
		struct unix_address *address = unix_name(sk, s->accepted);
		u64 size = PEEK(address->len) - sizeof(u16);
		probe_read_kernel(e->data, size < sizeof(e->data) ? size : sizeof(e->data), (void *)&address->name + 2);
		return;
	}
	e->netns = sk->__sk_common.skc_net.net->ns.inum;
	e->local_port = sk->__sk_common.skc_num;
	e->remote_port = __builtin_bswap16(sk->__sk_common.skc_dport);
	if (sk->__sk_common.skc_family == AF_INET) {
		map_ipv4(e->data, sk->__sk_common.skc_rcv_saddr);
		map_ipv4(e->data + 16, sk->__sk_common.skc_daddr);
	} else if (EXISTS(sk->__sk_common.skc_v6_daddr)) {
		probe_read_kernel(e->data, 16, &sk->__sk_common.skc_v6_rcv_saddr);
		probe_read_kernel(e->data + 16, 16, &sk->__sk_common.skc_v6_daddr);
	}
}

INLINE void emit_socket(struct event *e, struct socket *s)
{
	e->socket = s->id;
	e->flags |= s->accepted ? ACCEPTED : 0;
	emit(e, &s->credit);
	if (s->credit <= 0) {
		s->arrived = 0;
		s->unsent = 0;
	}
}

// use returns the entry of a socket that the current thread uses, and starts its event; or 0 if there is none to emit.
INLINE struct socket *use(struct sock *sk, struct event *e)
{
	struct thread *t = thread_of(get_current_task_btf());
	if (!t)
		return 0;
	struct socket *s = sk_storage_get(&bo_sockets, sk, 0, LIVE(t) ? CREATE : 0);
	if (!s)
		return 0;
	if (!s->id) {
		identify(sk, s);
		s->credit = s->arrived || !s->accepted ? ACCEPTED_CREDIT : 0;
	}
	if (!s->protocol || !(LIVE(s) || LIVE(t)))
		return 0;
	*e = (struct event)EVENT(CUT_THREAD, t);
	if (!LIVE(s)) { // the thread now works for something unknown
		t->credit = 0;
		e->time = ktime_get_ns();
		submit(e);
		return 0;
	}
	if (tracing || t->credit <= 0)
		t->credit = THREAD_CREDIT;
	describe(e, sk, s);
	return s;
}

SEC("tp_btf/sk_data_ready") int bo_arrive(u64 *args)
{
	struct sock *sk = (void *)args[0];
	struct socket *s = socket_of(sk);
	if (!LIVE(s) && !tracing)
		return 0;
	struct tcp_sock *tcp = skc_to_tcp_sock(sk);
	if (tcp && tcp->rcv_nxt == tcp->copied_seq)
		return 0;
	// Whose socket this is will be known at its first read.
	if (!s && (tcp ? sk->sk_max_ack_backlog : !sk->sk_socket))
		s = sk_storage_get(&bo_sockets, sk, 0, CREATE);
	u32 first = tcp ? tcp->copied_seq : 0;
	if (!s || (s->arrived && s->first == first))
		return 0;
	s->first = first;
	s->arrived = ktime_get_ns();
	s->early = !sk->sk_socket;
	if (s->protocol) {
		struct event e = {.kind = ARRIVE};
		emit_socket(&e, s);
	}
	return 0;
}

// describe_frames adds the HTTP/2 frames or the TLS records of a read or write of size bytes to its event.
static __attribute__((noinline)) void describe_frames(struct event *e, struct socket *s, u32 size, u32 sequence)
{
	if (s->protocol == UDP)
		return;
	bool reads = e->kind == READ;
	struct walk w = {.size = size, .from_client = reads == s->accepted};
	find_frames(&w, &s->framing, reads ? &s->framing.in : &s->framing.out, sequence);
	e->frames = w.flags;
	e->records[0] = w.records[0];
	e->records[1] = w.records[1];
}

// goroutine_register returns the user register in which Go programs keep the address of the running goroutine.
INLINE u64 goroutine_register(void)
{
	void *regs = task_pt_regs(get_current_task_btf());
	struct pt_regs___amd64 *x = regs;
	struct pt_regs___arm64 *a = regs;
	return EXISTS(x->orig_ax) ? x->r14 : a->regs[28];
}

SEC("tp_btf/sock_recv_length") int bo_read(u64 *args)
{
	struct sock *sk = (void *)args[0];
	int size = args[1];
	struct event e;
	struct socket *s = args[2] & (MSG_PEEK | MSG_ERRQUEUE) ? 0 : use(sk, &e);
	if (!s)
		return 0;
	if (size > 0) {
		struct tcp_sock *tcp = skc_to_tcp_sock(sk);
		e.kind = READ;
		e.other = size;
		e.goroutine = goroutine_register();
		u32 next = tcp ? tcp->copied_seq : 0;
		e.arg = !tcp || next - s->first <= size ? s->arrived : 0;
		s->first = next;
		describe_frames(&e, s, size, next);
		if (e.frames & OPENS && tcp && tcp->write_seq != s->framing.out.sequence)
			e.frames |= WRITE_PENDING;
		e.flags = s->early ? EARLY : 0;
		s->early = 0;
		s->unanswered = s->accepted;
		s->arrived = tcp && tcp->rcv_nxt != tcp->copied_seq ? ktime_get_ns() : 0;
	} else if (size == -EAGAIN && s->unanswered) {
		e.kind = READ_NOTHING;
	} else if (!size && s->protocol == UNIX && !s->unanswered) {
		e.kind = CLOSE;
	} else {
		return 0;
	}
	emit_socket(&e, s);
	return 0;
}

// held_by returns why written data have not been sent, or 0.
INLINE u16 held_by(struct tcp_sock *tcp)
{
	u32 unsent = tcp->write_seq - tcp->snd_nxt;
	if (!unsent)
		return 0;
	bool small = unsent < tcp->mss_cache;
	if (tcp->snd_nxt - tcp->snd_una + (small ? unsent : tcp->mss_cache) > tcp->snd_wnd)
		return WINDOW;
	if (!small || tcp->packets_out >= tcp->snd_cwnd)
		return CONGESTION;
	u8 options = BITS(tcp, nonagle);
	if (options & TCP_NAGLE_CORK || !tcp->packets_out)
		return CORK;
	return options & TCP_NAGLE_OFF ? CONGESTION : NAGLE;
}

SEC("tp_btf/sock_send_length") int bo_write(u64 *args)
{
	struct sock *sk = (void *)args[0];
	struct event e;
	struct socket *s = (int)args[1] > 0 ? use(sk, &e) : 0;
	if (!s)
		return 0;
	e.kind = WRITE;
	s->unanswered = 0;
	struct tcp_sock *tcp = skc_to_tcp_sock(sk);
	describe_frames(&e, s, args[1], tcp ? tcp->write_seq : 0);
	if (tcp) {
		e.flags = held_by(tcp);
		s->unsent = e.flags;
		if (tcp->rcv_nxt != tcp->copied_seq)
			e.flags |= PENDING;
	} else if (s->protocol == UDP && !e.remote_port) {
		destination(&e);
	}
	emit_socket(&e, s);
	return 0;
}

// tcp_probe fires for each incoming segment. The first one after the send queue has drained reports when it did.
SEC("tp_btf/tcp_probe") int bo_segment(u64 *args)
{
	struct sock *sk = (void *)args[0];
	struct socket *s = socket_of(sk);
	if (!s || !s->unsent)
		return 0;
	struct tcp_sock *tcp = skc_to_tcp_sock(sk);
	if (!tcp || tcp->write_seq != tcp->snd_nxt)
		return 0;
	s->unsent = 0;
	struct event e = {.kind = SENT, .arg = tcp->tcp_wstamp_ns};
	emit_socket(&e, s);
	return 0;
}

SEC("tp_btf/inet_sock_set_state") int bo_state(u64 *args)
{
	struct sock *sk = (void *)args[0];
	int state = args[2];
	struct event e = {};
	struct socket *s = state == TCP_SYN_SENT ? use(sk, &e) : socket_of(sk);
	if (!LIVE(s) || !s->protocol)
		return 0;
	bool sends_fin = state == TCP_FIN_WAIT1 || state == TCP_LAST_ACK;
	if (state == TCP_SYN_SENT) {
		e.kind = CONNECT;
	} else if (state == TCP_ESTABLISHED) {
		e.kind = CONNECTED;
	} else if (state == TCP_CLOSE || (sends_fin && (s->accepted || sk->sk_shutdown == SHUTDOWN_MASK))) {
		e.kind = CLOSE; // a caller that only shuts down its own direction still waits for the reply
		s->protocol = 0;
	} else {
		return 0;
	}
	emit_socket(&e, s);
	return 0;
}
