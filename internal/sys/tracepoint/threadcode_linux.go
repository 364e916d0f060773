package tracepoint

import (
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// Maps of [Threads], and the layouts of their values. Every member has 8 bytes, and a name 16. A group is stored as
// its number plus 1.
const (
	threadMap     = "bo_threads"
	threadGroup   = 0
	threadState   = 8  // the Counter of its scheduler state
	threadSince   = 16 // time of its last change of state
	threadCall    = 24 // the Counter of the timed system call that it is in, or 0
	threadSleep   = 32 // the Counter for a sleep in its system call, or 0
	threadReclaim = 40 // Reclaim while it reclaims memory, or 0
	threadSize    = 48

	totalsMap  = "bo_totals" // by group
	totalsSize = 32 * 8

	classMap = "bo_calls" // by system call

	cpuMap      = "bo_cpus"
	cpuSwitched = 0  // time of the last context switch
	cpuLongEnd  = 8  // end of the last long time slice
	cpuLongBy   = 16 // its group, 0 for none, or idleGroup
	cpuLongName = 24
	cpuSize     = 40

	neighbourMap  = "bo_neighbours"
	neighbourSize = 24 // of the key: group, name
)

const (
	idleGroup = -1
	// A thread that waited is charged to the last long time slice during its wait: a short one, such as a kernel
	// worker's, may have come between.
	longSlice = 300_000 // ns
)

// A class is a kind of system call.
type class int32

const (
	syncCall class = iota + 1
	readCall       // of a file, a socket or a pipe
	writeCall
	fileCall
	futexCall
	lockCall
)

// Registers that survive helper calls.
const (
	args   = asm.R6 // the tracepoint's arguments
	thread = asm.R7 // a value of threadMap
	totals = asm.R8 // a value of totalsMap
	now    = asm.R9
)

func (k *kernel) threadPrograms() map[string]func(*code) {
	programs := map[string]func(*code){
		"sched_switch": k.onSwitch, "sched_wakeup": k.onWakeup, "sched_process_fork": k.onFork,
		"sys_enter": k.onEnter, "sys_exit": k.onExit,
	}
	for _, name := range []string{"mm_vmscan_direct_reclaim", "mm_vmscan_memcg_reclaim"} {
		if k.has(name + "_begin") {
			programs[name+"_begin"] = k.onReclaim(Reclaim)
			programs[name+"_end"] = k.onReclaim(0)
		}
	}
	return programs
}

// A task is code that sets R2 to a task_struct.
type task func(*code)

func current(c *code) { c.do(asm.FnGetCurrentTaskBtf.Call(), asm.Mov.Reg(asm.R2, asm.R0)) }

func argument(i int16) task { return func(c *code) { c.do(load(asm.R2, args, 8*i)) } }

// storage sets R0 to the entry of the task in R2, or to 0.
func (c *code) storage(flags int32) {
	c.do(mapPointer(threadMap), asm.Mov.Imm(asm.R3, 0), asm.Mov.Imm(asm.R4, flags), asm.FnTaskStorageGet.Call())
}

// inherit gives a task an entry in the group of the entry in thread, and sets thread to it; or jumps.
func (c *code) inherit(t task, failed string) {
	t(c)
	c.storage(unix.BPF_LOCAL_STORAGE_GET_F_CREATE)
	c.do(
		asm.JEq.Imm(asm.R0, 0, failed),
		load(asm.R1, thread, threadGroup), store(asm.R0, threadGroup, asm.R1), asm.Mov.Reg(thread, asm.R0),
	)
}

// findThread sets thread and totals for a task, or jumps if its process is in no group.
func (k *kernel) findThread(c *code, t task, foreign string) {
	found := c.label()
	t(c)
	c.storage(0)
	c.do(asm.Mov.Reg(thread, asm.R0), asm.JNE.Imm(thread, 0, found))
	t(c)
	c.do(load(asm.R2, asm.R2, k.at("task_struct.group_leader")))
	c.storage(0)
	c.do(asm.Mov.Reg(thread, asm.R0), asm.JEq.Imm(thread, 0, foreign))
	c.inherit(t, foreign)
	c.mark(found)
	c.findTotals()
}

func (c *code) findTotals() {
	c.do(load(asm.R1, thread, threadGroup))
	c.element(totalsMap)
	c.do(asm.Mov.Reg(totals, asm.R0))
}

func (c *code) readClock() { c.do(asm.FnKtimeGetNs.Call(), asm.Mov.Reg(now, asm.R0)) }

// add adds R2 to the counter in R1, unless that is 0. It overwrites R1 and R3.
func (c *code) add() {
	skip := c.label()
	c.do(
		asm.And.Imm(asm.R1, totalsSize/8-1), asm.JEq.Imm(asm.R1, 0, skip), asm.LSh.Imm(asm.R1, 3),
		asm.Mov.Reg(asm.R3, totals), asm.Add.Reg(asm.R3, asm.R1), asm.AddAtomic.Mem(asm.R3, asm.R2, asm.DWord, 0),
	)
	c.mark(skip)
}

func (c *code) count(counter Counter) {
	c.do(asm.Mov.Imm(asm.R2, 1), asm.AddAtomic.Mem(totals, asm.R2, asm.DWord, 8*int16(counter)))
}

// change stops the [clock] that a member of thread names, and starts the one in R0.
func (c *code) change(member int16) {
	c.do(
		load(asm.R1, thread, member), store(thread, member, asm.R0),
		asm.Mov.Reg(asm.R2, now), asm.LSh.Imm(asm.R2, waiterBits), asm.Sub.Imm(asm.R2, 1),
	)
	c.add()
	c.do(asm.Mov.Reg(asm.R1, asm.R0), asm.Neg.Imm(asm.R2, 0))
	c.add()
}

// ready sets R0 to the state of a task that could run: Runnable or Throttled.
func (k *kernel) ready(c *code, t task) {
	t(c)
	c.do(asm.Mov.Imm(asm.R0, int32(Runnable)))
	count, ok := k.find("cfs_rq.throttle_count")
	if !ok { // a kernel without CPU quotas
		return
	}
	done := c.label()
	c.do(
		load(asm.R2, asm.R2, k.at("task_struct.se.cfs_rq")),
		asm.LoadMem(asm.R2, asm.R2, int16(count.Bytes()), asm.Word),
		asm.JEq.Imm(asm.R2, 0, done), asm.Mov.Imm(asm.R0, int32(Throttled)),
	)
	c.mark(done)
}

// onSwitch handles sched_switch(preempt, prev, next, prev_state).
func (k *kernel) onSwitch(c *code) {
	const (
		group = -16 // of prev
		key   = -40 // of neighbourMap
		wait  = -48
	)
	prev := argument(1)
	next := argument(2)
	enter := c.label()
	slice := c.label()
	c.do(asm.Mov.Reg(args, asm.R1))
	c.readClock()
	prev(c)
	c.do(
		asm.LoadMem(asm.R2, asm.R2, k.at("task_struct.pid"), asm.Word),
		asm.Mov.Imm(asm.R1, idleGroup), store(asm.RFP, group, asm.R1), asm.JEq.Imm(asm.R2, 0, slice),
		asm.Mov.Imm(asm.R1, 0), store(asm.RFP, group, asm.R1),
	)
	k.findThread(c, prev, slice)
	c.do(load(asm.R1, thread, threadGroup), store(asm.RFP, group, asm.R1))
	k.leave(c, prev)

	c.mark(slice)
	c.do(asm.Mov.Imm(asm.R1, 0))
	c.element(cpuMap)
	prev(c)
	name := k.at("task_struct.comm")
	c.do(
		asm.Mov.Reg(asm.R1, now), load(asm.R3, asm.R0, cpuSwitched), asm.Sub.Reg(asm.R1, asm.R3),
		store(asm.R0, cpuSwitched, now), asm.JLT.Imm(asm.R1, longSlice, enter),
		store(asm.R0, cpuLongEnd, now), load(asm.R1, asm.RFP, group), store(asm.R0, cpuLongBy, asm.R1),
		asm.Mov.Reg(asm.R3, asm.R2), asm.Add.Imm(asm.R3, int32(name)),
		asm.Mov.Reg(asm.R1, asm.R0), asm.Add.Imm(asm.R1, cpuLongName), asm.Mov.Imm(asm.R2, 16),
		asm.FnProbeReadKernel.Call(),
	)

	c.mark(enter)
	k.findThread(c, next, "end")
	c.count(Runs)
	c.do(load(args, thread, threadState), asm.Mov.Imm(asm.R0, int32(running)))
	c.change(threadState)
	c.do(asm.JNE.Imm(args, int32(Runnable), "end"), asm.Mov.Imm(asm.R1, 0))
	c.element(cpuMap)
	short := c.label()
	charge := c.label()
	c.do(
		load(asm.R1, thread, threadSince), asm.Mov.Reg(asm.R2, now), asm.Sub.Reg(asm.R2, asm.R1),
		load(asm.R4, asm.RFP, group), load(asm.R5, asm.R0, cpuLongEnd), asm.JLE.Reg(asm.R5, asm.R1, short),
		load(asm.R4, asm.R0, cpuLongBy),
	)
	c.mark(short)
	c.do(
		asm.Mov.Imm(asm.R1, int32(BehindIdle)), asm.JEq.Imm(asm.R4, idleGroup, charge),
		asm.Mov.Imm(asm.R1, int32(BehindOthers)), asm.JEq.Imm(asm.R4, 0, charge),
		load(asm.R3, thread, threadGroup), asm.Mov.Imm(asm.R1, int32(BehindOwn)), asm.JEq.Reg(asm.R4, asm.R3, charge),
		asm.Mov.Imm(asm.R1, int32(BehindGroups)),
	)
	c.mark(charge)
	c.add()

	first := c.label()
	c.do(
		load(asm.R1, thread, threadSince), asm.JLE.Reg(asm.R5, asm.R1, "end"), asm.JNE.Imm(asm.R4, 0, "end"),
		store(asm.RFP, wait, asm.R2), load(asm.R1, thread, threadGroup), store(asm.RFP, key, asm.R1),
		load(asm.R1, asm.R0, cpuLongName), store(asm.RFP, key+8, asm.R1),
		load(asm.R1, asm.R0, cpuLongName+8), store(asm.RFP, key+16, asm.R1),
	)
	c.lookup(neighbourMap, key, first)
	c.do(load(asm.R2, asm.RFP, wait), asm.AddAtomic.Mem(asm.R0, asm.R2, asm.DWord, 0), asm.Ja.Label("end"))
	c.mark(first)
	c.insert(neighbourMap, key, wait)
}

// leave sets the state of the thread that leaves a CPU.
func (k *kernel) leave(c *code, prev task) {
	const uninterruptible, dead = 0x2, 0x80 // linux/sched.h
	ready := c.label()
	known := c.label()
	set := c.label()
	number, _ := k.registers()
	c.do(
		load(asm.R1, args, 0), asm.And.Imm(asm.R1, 1), asm.JNE.Imm(asm.R1, 0, ready),
		load(asm.R1, args, 24), asm.JEq.Imm32(asm.R1, 0, ready),
		asm.Mov.Imm(asm.R0, int32(running)), asm.JSet.Imm(asm.R1, dead, set),
	)
	if bit, ok := k.find("task_struct.in_memstall"); ok { // set by PSI, also for thrashing reads and memory.high
		prev(c)
		c.do(
			asm.LoadMem(asm.R2, asm.R2, int16(bit/32*4), asm.Word), load(asm.R1, thread, threadReclaim),
			asm.Mov.Imm(asm.R0, int32(asleep)), asm.JNE.Imm(asm.R1, 0, set),
			asm.Mov.Imm(asm.R0, int32(Fault)), asm.JSet.Imm32(asm.R2, int32(uint32(1)<<(bit%32)), set),
		)
	}
	c.do(
		load(asm.R1, args, 24), load(asm.R0, thread, threadSleep), asm.JNE.Imm(asm.R0, 0, known),
		asm.Mov.Imm(asm.R0, int32(asleep)), asm.And.Imm(asm.R1, uninterruptible), asm.JEq.Imm(asm.R1, 0, set),
		load(asm.R1, thread, threadReclaim), asm.JNE.Imm(asm.R1, 0, set),
	)
	prev(c)
	c.do( // Outside a system call, the number is -1.
		asm.Mov.Reg(asm.R1, asm.R2), asm.FnTaskPtRegs.Call(), asm.LoadMem(asm.R1, asm.R0, number, asm.Word),
		asm.Mov.Imm(asm.R0, int32(asleep)), asm.JNE.Imm32(asm.R1, -1, set),
		asm.Mov.Imm(asm.R0, int32(Fault)), asm.Ja.Label(set),
	)
	c.mark(known)
	c.do(asm.Mov.Reg(asm.R1, asm.R0), asm.Add.Imm(asm.R1, int32(Disks-Disk)), asm.Mov.Imm(asm.R2, 1))
	c.add()
	c.do(asm.Ja.Label(set))
	c.mark(ready)
	k.ready(c, prev)
	c.mark(set)
	c.change(threadState)
	c.do(store(thread, threadSince, now))
}

// onWakeup handles sched_wakeup(task), which also fires for a task that has not left its CPU yet.
func (k *kernel) onWakeup(c *code) {
	c.do(asm.Mov.Reg(args, asm.R1))
	k.findThread(c, argument(0), "end")
	c.do(load(asm.R1, thread, threadState), asm.JLT.Imm(asm.R1, int32(asleep), "end"))
	c.readClock()
	k.ready(c, argument(0))
	c.change(threadState)
	c.do(store(thread, threadSince, now))
}

// onFork handles sched_process_fork(parent, child).
func (k *kernel) onFork(c *code) {
	c.do(asm.Mov.Reg(args, asm.R1))
	k.findThread(c, argument(0), "end")
	c.inherit(argument(1), "end")
}

func (k *kernel) onReclaim(state Counter) func(*code) {
	return func(c *code) {
		k.findThread(c, current, "end")
		c.readClock()
		c.do(asm.Mov.Imm(asm.R0, int32(state)))
		c.change(threadReclaim)
	}
}

// onEnter handles sys_enter(regs, number).
func (k *kernel) onEnter(c *code) {
	const kind, counter = now, -16 // the clock is read last
	futex := c.label()
	lock := c.label()
	timed := c.label()
	c.do(load(args, asm.R1, 0), load(asm.R1, asm.R1, 8))
	c.element(classMap)
	c.do(load(kind, asm.R0, 0), asm.JEq.Imm(kind, 0, "end"))
	k.findThread(c, current, "end")
	c.do(
		asm.JEq.Imm(kind, int32(futexCall), futex), asm.JEq.Imm(kind, int32(lockCall), lock),
		asm.Mov.Imm(asm.R0, int32(Sync)), asm.JEq.Imm(kind, int32(syncCall), timed),
		asm.Mov.Imm(asm.R0, int32(File)), asm.JEq.Imm(kind, int32(fileCall), timed),
	)
	k.onlyFiles(c)
	c.do(
		asm.Mov.Reg(asm.R1, asm.R0),
		asm.Mov.Imm(asm.R0, int32(Read)), asm.JEq.Imm(kind, int32(readCall), timed),
		asm.Mov.Imm(asm.R0, int32(Sync)), asm.JSet.Imm(asm.R1, unix.O_DSYNC, timed), // O_SYNC includes it
		asm.Mov.Imm(asm.R0, int32(Write)),
	)
	c.mark(timed)
	c.do(store(asm.RFP, counter, asm.R0))
	c.readClock()
	c.do(load(asm.R0, asm.RFP, counter))
	c.change(threadCall)
	c.do(asm.Mov.Imm(asm.R1, int32(Disk)), store(thread, threadSleep, asm.R1), asm.Ja.Label("end"))

	c.mark(futex)
	k.onlyLocks(c, lock)
	c.mark(lock)
	c.do(asm.Mov.Imm(asm.R1, int32(Lock)), store(thread, threadSleep, asm.R1))
}

// onlyFiles returns unless the first argument is a regular file or a block device. It sets R0 to the file's flags.
func (k *kernel) onlyFiles(c *code) {
	const (
		inode   = -16
		private = 1 << 9 // S_PRIVATE: eventfd, timerfd and inotify, which have the mode of a file since Linux 6.16
	)
	_, arg := k.registers()
	file := c.label()
	current(c)
	c.do(
		load(asm.R2, asm.R2, k.at("task_struct.files")), load(asm.R2, asm.R2, k.at("files_struct.fdt")),
		asm.LoadMem(asm.R1, asm.R2, k.at("fdtable.max_fds"), asm.Word),
		load(asm.R4, args, arg[0]), asm.JGE.Reg(asm.R4, asm.R1, "end"),
		load(asm.R3, asm.R2, k.at("fdtable.fd")), asm.LSh.Imm(asm.R4, 3), asm.Add.Reg(asm.R3, asm.R4),
	)
	c.peek(0, asm.DWord)
	c.do(asm.JEq.Imm(asm.R0, 0, "end"), asm.Mov.Reg(args, asm.R0), asm.Mov.Reg(asm.R3, args))
	c.peek(k.at("file.f_inode"), asm.DWord)
	c.do(store(asm.RFP, inode, asm.R0), asm.Mov.Reg(asm.R3, asm.R0))
	c.peek(k.at("inode.i_mode"), asm.Half)
	c.do(
		asm.And.Imm(asm.R0, unix.S_IFMT),
		asm.JEq.Imm(asm.R0, unix.S_IFREG, file), asm.JNE.Imm(asm.R0, unix.S_IFBLK, "end"),
	)
	c.mark(file)
	c.do(load(asm.R3, asm.RFP, inode))
	c.peek(k.at("inode.i_flags"), asm.Word)
	c.do(asm.JSet.Imm(asm.R0, private, "end"))
	c.do(asm.Mov.Reg(asm.R3, args))
	c.peek(k.at("file.f_flags"), asm.Word)
}

// onlyLocks jumps if futex(address, op, value, timeout) waits for a lock, and returns if it waits for work.
//
// A mutex waits while its word says "contended": 2, or in musl the highest bit. Rust's mutex uses the operation of
// condition variables, on the monotonic clock. A process-shared semaphore is what PostgreSQL's locks sleep on.
func (k *kernel) onlyLocks(c *code, lock string) {
	const wait, lockPI, waitBitset, lockPI2, private, realtime = 0, 6, 9, 13, 128, 256
	_, arg := k.registers()
	bitset := c.label()
	shared := c.label()
	c.do(
		load(asm.R1, args, arg[1]), load(asm.R2, args, arg[2]), load(asm.R3, args, arg[3]),
		asm.Mov.Reg(asm.R0, asm.R1), asm.And.Imm(asm.R0, private-1),
		asm.JEq.Imm(asm.R0, lockPI, lock), asm.JEq.Imm(asm.R0, lockPI2, lock),
		asm.JNE.Imm(asm.R3, 0, "end"), asm.JNE.Imm(asm.R0, wait, bitset),
		asm.JEq.Imm32(asm.R2, 2, lock), asm.JSLT.Imm32(asm.R2, 0, lock), asm.Ja.Label("end"),
	)
	c.mark(bitset)
	c.do(
		asm.JNE.Imm32(asm.R1, waitBitset|private, shared), asm.JEq.Imm32(asm.R2, 2, lock),
	)
	c.mark(shared)
	c.do(asm.JNE.Imm32(asm.R1, waitBitset|realtime, "end"), asm.JNE.Imm32(asm.R2, 0, "end"))
}

// onExit handles sys_exit.
func (k *kernel) onExit(c *code) {
	current(c)
	c.storage(0)
	c.do(
		asm.JEq.Imm(asm.R0, 0, "end"), asm.Mov.Reg(thread, asm.R0),
		asm.Mov.Imm(asm.R1, 0), store(thread, threadSleep, asm.R1),
		load(args, thread, threadCall), asm.JEq.Imm(args, 0, "end"),
	)
	c.findTotals()
	c.readClock()
	c.do(asm.Mov.Imm(asm.R0, 0))
	c.change(threadCall)
	c.do(asm.Mov.Reg(asm.R1, args), asm.Add.Imm(asm.R1, int32(Syncs-Sync)), asm.Mov.Imm(asm.R2, 1))
	c.add()
}
