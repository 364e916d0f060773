// The kernel's types, reduced to the members that the programs read. The loader takes their offsets from the running
// kernel (CO-RE), so one object serves every version, on amd64 and arm64.
#pragma once

typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef long long s64;
typedef _Bool bool;

#define SEC(name) __attribute__((section(name), used))
#define INLINE static inline __attribute__((always_inline))
#define NUMBER(name, value) int (*name)[value]
#define TYPE(name, type) typeof(type) *name
#define EXISTS(member) __builtin_preserve_field_info(member, 2)

// BITS reads a bit field.
#define BITS(p, member) ({ \
	u64 word = 0; \
	probe_read_kernel(&word, __builtin_preserve_field_info((p)->member, 1), \
		(void *)(p) + __builtin_preserve_field_info((p)->member, 0)); \
	word << __builtin_preserve_field_info((p)->member, 4) >> __builtin_preserve_field_info((p)->member, 5); \
})

// PEEK reads through a pointer whose type the verifier does not know.
#define PEEK(place) ({ \
	typeof(place) value; \
	probe_read_kernel(&value, sizeof(value), &(place)); \
	value; \
})

// The kernel lends its tracing helpers to GPL-compatible programs only.
char _license[] SEC("license") = "Dual MIT/GPL";

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct pt_regs___amd64 { u64 di, si, dx, r10, r8, r14, sp, orig_ax; };
struct pt_regs___arm64 { u64 regs[31], sp, orig_x0; int syscallno; };

struct inode { u16 i_mode; u32 i_flags; };
struct file { struct inode *f_inode; u32 f_flags; };
struct fdtable { u32 max_fds; struct file **fd; };
struct files_struct { struct fdtable *fdt; };

struct ns_common { u32 inum; };
struct pid_namespace { struct ns_common ns; };
struct upid { int nr; struct pid_namespace *ns; };
struct pid { u32 level; struct upid numbers[1]; };
struct cfs_rq { int throttle_count; };
struct sched_entity { struct cfs_rq *cfs_rq; };

struct task_struct {
	int pid;
	char comm[16];
	struct task_struct *group_leader;
	struct pid *thread_pid;
	struct files_struct *files;
	struct sched_entity se;
	void *bpf_storage, *last_siginfo;
	u32 in_iowait : 1, in_memstall : 1, frozen : 1;
};

struct net { struct ns_common ns; };
typedef struct { struct net *net; } possible_net_t;
struct in6_addr { u8 bytes[16]; };

struct sock_common {
	u32 skc_daddr, skc_rcv_saddr;
	u16 skc_dport, skc_num, skc_family;
	possible_net_t skc_net;
	struct in6_addr skc_v6_daddr, skc_v6_rcv_saddr;
};

struct sock {
	struct sock_common __sk_common;
	u16 sk_protocol, sk_type;
	u8 sk_shutdown, sk_userlocks : 4;
	u32 sk_max_ack_backlog;
	void *sk_socket, *sk_bpf_storage;
};

struct sk_buff { char cb[48]; };
struct tcp_skb_cb { u32 seq, end_seq, ack_seq; };
struct tcp_rack { u32 rtt_us; };

struct tcp_sock {
	struct tcp_rack rack;
	u32 data_segs_out, total_retrans, dsack_dups;
	u32 rcv_nxt, copied_seq, write_seq, snd_nxt, snd_una, snd_wnd, snd_cwnd, mss_cache, packets_out;
	u64 tcp_wstamp_ns;
	u8 nonagle : 4;
};

struct sockaddr_un { char sun_path[108]; };
struct unix_address { int len; struct sockaddr_un name[1]; };
struct unix_sock { struct unix_address *addr; struct sock *peer; };

#pragma clang attribute pop

enum { MAP_ARRAY = 2, MAP_PERCPU_ARRAY = 6, MAP_LRU_HASH = 9 };
enum { MAP_SK_STORAGE = 24, MAP_RINGBUF = 27, MAP_TASK_STORAGE = 29 };
enum { NO_PREALLOC = 1, MMAPABLE = 1 << 10, CREATE = 1, NO_EXIST = 1, NO_WAKEUP = 1 };
enum { SIGTRAP = 5 };
enum { TASK_UNINTERRUPTIBLE = 2, TASK_STOPPED = 4, TASK_TRACED = 8, TASK_DEAD = 0x80, TASK_FROZEN = 0x8000 };
enum { S_IFMT = 0170000, S_IFSOCK = 0140000, S_IFREG = 0100000, S_IFBLK = 060000, S_PRIVATE = 1 << 9 };
enum { O_DSYNC = 010000, EAGAIN = 11, MSG_PEEK = 2, MSG_ERRQUEUE = 0x2000 };
enum { AF_UNIX = 1, AF_INET, AF_INET6 = 10, SOCK_STREAM = 1, IPPROTO_TCP = 6, IPPROTO_UDP = 17 };
enum { TCP_ESTABLISHED = 1, TCP_SYN_SENT, TCP_FIN_WAIT1 = 4, TCP_CLOSE = 7, TCP_LAST_ACK = 9 };
enum { TCP_NAGLE_OFF = 1, TCP_NAGLE_CORK = 2, SOCK_BINDPORT_LOCK = 8, SHUTDOWN_MASK = 3 };

// Helpers, by their numbers in linux/bpf.h.
static void *(*const map_lookup_elem)(void *map, const void *key) = (void *)1;
static long (*const map_update_elem)(void *map, const void *key, const void *value, u64 flags) = (void *)2;
static u64 (*const ktime_get_ns)(void) = (void *)5;
static u32 (*const get_smp_processor_id)(void) = (void *)8;
static void *(*const sk_storage_get)(void *map, struct sock *, void *value, u64 flags) = (void *)107;
static long (*const probe_read_user)(void *to, u32 size, const void *from) = (void *)112;
static long (*const probe_read_kernel)(void *to, u32 size, const void *from) = (void *)113;
static long (*const ringbuf_output)(void *map, void *data, u64 size, u64 flags) = (void *)130;
static struct tcp_sock *(*const skc_to_tcp_sock)(struct sock *) = (void *)137;
static void *(*const task_storage_get)(void *map, struct task_struct *, void *value, u64 flags) = (void *)156;
static struct task_struct *(*const get_current_task_btf)(void) = (void *)158;
static void *(*const task_pt_regs)(struct task_struct *) = (void *)175;
