// Sums the time that the threads of each group spend in each state. threads_linux.go describes the counters.
#include "task.h"

enum { RUNNING, RUNNABLE, THROTTLED, ASLEEP, DISK, LOCK, FAULT, RECLAIM, SYNC, READ, WRITE, FILE,
       RUNS, DISKS, LOCKS, SYNCS, READS, WRITES, FILES, BEHIND_OWN, BEHIND_GROUPS, BEHIND_OTHERS, BEHIND_IDLE };
enum { TASK_INTERRUPTIBLE = 1, TASK_KILLABLE = 0x102 };
enum { COUNTERS = 32, WAITER_BITS = 16 };
enum { IDLE_GROUP = -1, NO_GROUP }; // other groups are stored as their number plus 1

// A thread that waited is charged to the last long time slice during its wait: a short one, such as a kernel worker's,
// may have come between.
enum { LONG_SLICE_NS = 300000 };

struct thread {
	int group;   // first, for the loader
	u32 rests;   // the global, when the entry was last used
	u64 since;   // its last change of state
	u32 state;   // the counter of its scheduler state
	u32 call;    // the counter of the timed system call that it is in, or 0
	u32 sleep;   // the counter for a sleep in its system call, or 0
	u32 reclaim; // RECLAIM while it reclaims memory, or 0
};

struct totals { u64 counters[COUNTERS]; };
struct neighbour { int group; u8 name[16]; };

struct cpu {
	u64 switched; // the last context switch
	u64 long_end; // of the last long time slice
	struct neighbour long_by;
};

struct {
	NUMBER(type, MAP_TASK_STORAGE);
	NUMBER(map_flags, NO_PREALLOC);
	TYPE(key, int);
	TYPE(value, struct thread);
} bo_threads SEC(".maps");

struct {
	NUMBER(type, MAP_ARRAY);
	NUMBER(map_flags, MMAPABLE);
	TYPE(key, int);
	TYPE(value, struct totals);
} bo_totals SEC(".maps");

struct {
	NUMBER(type, MAP_PERCPU_ARRAY);
	NUMBER(max_entries, 1);
	TYPE(key, u32);
	TYPE(value, struct cpu);
} bo_cpus SEC(".maps");

struct {
	NUMBER(type, MAP_LRU_HASH);
	NUMBER(max_entries, 1024);
	TYPE(key, struct neighbour);
	TYPE(value, u64);
} bo_neighbours SEC(".maps");

// The loader counts the times that it has detached the frequent programs and reset their clocks.
u32 rests;

INLINE struct thread *stored(struct task_struct *task)
{
	struct thread *t = task->bpf_storage ? task_storage_get(&bo_threads, task, 0, 0) : 0;
	if (t && t->rests != rests) {
		t->rests = rests;
		t->state = RUNNING;
		t->call = 0;
		t->sleep = 0;
	}
	return t;
}

INLINE struct thread *inherit(struct task_struct *task, struct thread *from)
{
	struct thread *t = from ? task_storage_get(&bo_threads, task, 0, CREATE) : 0;
	if (t) {
		t->group = from->group;
		t->rests = from->rests;
	}
	return t;
}

// thread_of returns a task's entry, or 0 if its process is in no group.
INLINE struct thread *thread_of(struct task_struct *task)
{
	return stored(task) ?: inherit(task, stored(task->group_leader));
}

INLINE void add(struct thread *t, u32 counter, u64 n)
{
	struct totals *totals = counter ? map_lookup_elem(&bo_totals, &t->group) : 0;
	if (totals)
		__sync_fetch_and_add(&totals->counters[counter % COUNTERS], n);
}

// change stops the clock that a member of t names, and starts another; see the type clock in Go.
INLINE void change(struct thread *t, u32 *member, u32 counter, u64 now)
{
	u64 stop = (now << WAITER_BITS) - 1;
	add(t, *member, stop);
	add(t, counter, -stop);
	*member = counter;
}

INLINE u32 ready(struct task_struct *task)
{
	return throttled(task) ? THROTTLED : RUNNABLE;
}

// sleep_of returns the state of a thread that goes to sleep, and counts the sleep.
INLINE u32 sleep_of(struct task_struct *task, struct thread *t, u32 state)
{
	if (state & TASK_DEAD)
		return RUNNING;
	if (t->reclaim)
		return ASLEEP;
	if (in_memstall(task))
		return FAULT;

	// seccomp holds an intercepted fsync before sys_enter, and skips sys_enter if another process performs the call.
	struct call call = call_in(task_pt_regs(task));
	bool blocked = state == TASK_INTERRUPTIBLE || state == TASK_KILLABLE;
	if (!t->call && blocked && class_of(call.number) == CALL_SYNC) {
		change(t, &t->call, SYNC, ktime_get_ns());
		t->sleep = DISK;
	}
	if (t->sleep) {
		add(t, t->sleep + DISKS - DISK, 1);
		return t->sleep;
	}
	return state & TASK_UNINTERRUPTIBLE && call.number == -1 ? FAULT : ASLEEP;
}

// blame charges a wait for the CPU to the group that had it.
INLINE void blame(struct thread *t, struct cpu *cpu, int group, u64 wait)
{
	bool behind_long = cpu->long_end > t->since;
	if (behind_long)
		group = cpu->long_by.group;
	if (group != NO_GROUP) {
		add(t, group == IDLE_GROUP ? BEHIND_IDLE : group == t->group ? BEHIND_OWN : BEHIND_GROUPS, wait);
		return;
	}
	add(t, BEHIND_OTHERS, wait);
	if (!behind_long)
		return;
	struct neighbour key = cpu->long_by;
	key.group = t->group;
	u64 *sum = map_lookup_elem(&bo_neighbours, &key);
	if (sum)
		__sync_fetch_and_add(sum, wait);
	else
		map_update_elem(&bo_neighbours, &key, &wait, NO_EXIST);
}

SEC("tp_btf/sched_switch") int bo_sched_switch(u64 *args)
{
	u32 zero = 0;
	struct cpu *cpu = map_lookup_elem(&bo_cpus, &zero);
	if (!cpu)
		return 0;
	u64 now = ktime_get_ns();
	struct task_struct *prev = (void *)args[1];
	int group = prev->pid ? NO_GROUP : IDLE_GROUP;
	struct thread *t = thread_of(prev);
	if (t) {
		u32 state = args[3];
		bool preempted = args[0] & 1 || !state;
		change(t, &t->state, preempted ? ready(prev) : sleep_of(prev, t, state), now);
		t->since = now;
		group = t->group;
	}
	if (now - cpu->switched >= LONG_SLICE_NS) {
		cpu->long_end = now;
		cpu->long_by.group = group;
		probe_read_kernel(cpu->long_by.name, sizeof(cpu->long_by.name), &prev->comm);
	}
	cpu->switched = now;

	t = thread_of((void *)args[2]);
	if (!t)
		return 0;
	bool waited = t->state == RUNNABLE;
	add(t, RUNS, 1);
	change(t, &t->state, RUNNING, now);
	if (waited)
		blame(t, cpu, group, now - t->since);
	return 0;
}

// sched_wakeup also fires for a task that has not left its CPU yet.
SEC("tp_btf/sched_wakeup") int bo_sched_wakeup(u64 *args)
{
	struct task_struct *task = (void *)args[0];
	struct thread *t = thread_of(task);
	if (t && t->state >= ASLEEP) {
		t->since = ktime_get_ns();
		change(t, &t->state, ready(task), t->since);
	}
	return 0;
}

SEC("tp_btf/sched_process_fork") int bo_sched_fork(u64 *args)
{
	inherit((void *)args[1], thread_of((void *)args[0]));
	return 0;
}

INLINE int reclaim(u32 counter)
{
	struct thread *t = thread_of(get_current_task_btf());
	if (t)
		change(t, &t->reclaim, counter, ktime_get_ns());
	return 0;
}

SEC("tp_btf/mm_vmscan_direct_reclaim_begin") int bo_reclaim(u64 *args) { return reclaim(RECLAIM); }
SEC("tp_btf/mm_vmscan_direct_reclaim_end") int bo_reclaim_end(u64 *args) { return reclaim(0); }
SEC("tp_btf/mm_vmscan_memcg_reclaim_begin") int bo_memcg(u64 *args) { return reclaim(RECLAIM); }
SEC("tp_btf/mm_vmscan_memcg_reclaim_end") int bo_memcg_end(u64 *args) { return reclaim(0); }

// waits_for_lock tells a futex(address, op, value, timeout) that waits for a lock from one that waits for work.
//
// A mutex waits while its word says "contended": 2, or in musl the highest bit with an owner. musl's condition
// variables also wait on 2, but in the waiter's own stack frame. Rust's mutex uses the operation of glibc's condition
// variables, on the monotonic clock. A process-shared semaphore is what PostgreSQL's locks sleep on.
INLINE bool waits_for_lock(struct call *call)
{
	enum { WAIT, LOCK_PI = 6, WAIT_BITSET = 9, LOCK_PI2 = 13, PRIVATE = 128, REALTIME = 256, OWN_FRAME = 512 };
	u32 op = call->args[1];
	u32 value = call->args[2];
	u32 command = op % PRIVATE;
	if (command == LOCK_PI || command == LOCK_PI2)
		return 1;
	if (call->args[3])
		return 0;
	if (command == WAIT && value == 2)
		return call->args[0] - call->stack >= OWN_FRAME;
	if (command == WAIT)
		return value > 0x80000000 && value != 0xffffffff; // both bounds are musl's semaphores
	return (op == (WAIT_BITSET | PRIVATE) && value == 2) || (op == (WAIT_BITSET | REALTIME) && value == 0);
}

SEC("tp_btf/sys_enter") int bo_sys_enter(u64 *args)
{
	u8 class = class_of(args[1]);
	if (!class || class > CALL_LOCK)
		return 0;
	struct task_struct *task = get_current_task_btf();
	struct thread *t = thread_of(task);
	if (!t)
		return 0;
	struct call call = call_in((void *)args[0]);
	if (class == CALL_LOCK || class == CALL_FUTEX) {
		t->sleep = class == CALL_LOCK || waits_for_lock(&call) ? LOCK : 0;
		return 0;
	}
	u32 counter = class == CALL_SYNC ? SYNC : FILE;
	if (class == CALL_READ || class == CALL_WRITE) {
		int type = fd_type(task, call.args[0]);
		if (type < FD_FILE)
			return 0;
		counter = class == CALL_READ ? READ : type == FD_SYNC_FILE ? SYNC : WRITE;
	}
	change(t, &t->call, counter, ktime_get_ns());
	t->sleep = DISK;
	return 0;
}

SEC("tp_btf/sys_exit") int bo_sys_exit(u64 *args)
{
	struct thread *t = stored(get_current_task_btf());
	if (!t)
		return 0;
	t->sleep = 0;
	u32 counter = t->call;
	if (counter) {
		change(t, &t->call, 0, ktime_get_ns());
		add(t, counter + SYNCS - SYNC, 1);
	}
	return 0;
}
