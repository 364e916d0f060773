// Finds the boundaries of HTTP/2 frames and TLS records in the data of a read or a write.
//
// Only the 9 bytes at a possible boundary are read from the process, and they never leave the kernel. An event gets the
// flags below, and the lengths of two TLS records. event.go describes both.
#pragma once
#include "task.h"

enum { HTTP2 = 1, MESSAGE = 2, BODY = 4, OPENS = 8, ENDS = 16, OTHER_CALL = 32, UNPARSED = 64, WRITE_PENDING = 128 };
enum { H2_DATA, H2_HEADERS, H2_PRIORITY, H2_RESET, H2_SETTINGS, H2_PUSH, H2_PING, H2_GOAWAY, H2_WINDOW,
       H2_CONTINUATION };
enum { H2_END_STREAM = 1, H2_HEADER_SIZE = 9, H2_PREFACE_SIZE = 24, H2_DEFAULT_MAX_FRAME = 1 << 14 };
enum { H2_MAX_FRAME = 1 << 20, H2_MAX_CONTROL_FRAME = 1 << 10, H2_LAST_EXTENSION = 16 };
enum { TLS_FIRST_TYPE = 20, TLS_DATA = 23, TLS_HEADER_SIZE = 5, TLS_MAX_RECORD = (1 << 14) + 2048 };
enum { MAX_WALK_STEPS = 128 };

// A direction is the position in the data that a socket receives, or in the data that it sends.
struct direction {
	u32 sequence;  // TCP sequence number after the last data that was seen
	u32 remaining; // bytes of the last frame or record that are still to come
	u8 flags;      // the flags of that frame
	bool aligned;  // whether the last data could be parsed
};

struct framing {
	struct direction in, out;
	u32 stream; // ID of the latest HTTP/2 stream
	bool http2;
};

struct user_iovec { u64 base, size; };

// A walk is the state of the search in one read or write. Offsets count from the start of its data.
struct walk {
	u64 buffer, next_iovec;
	u32 buffer_start, buffer_end;
	u32 offset, size;
	u32 stream;
	u16 records[2];
	u8 flags, last_flags;
	bool from_client, http2, aligned, tls, distinctive;
};

// find_buffers locates the data of the current system call, if that call has buffers in user memory.
INLINE void find_buffers(struct walk *w)
{
	void *regs = task_pt_regs(get_current_task_btf());
	struct pt_regs___amd64 *x = regs;
	struct call call = call_in(regs);
	bool amd64 = EXISTS(x->orig_ax);
	int n = call.number;
	if (amd64 ? n == 0 || n == 1 || n == 44 || n == 45 : n == 63 || n == 64 || n == 206 || n == 207) {
		w->buffer = call.args[1]; // read, write, sendto, recvfrom
		w->buffer_end = w->size;
	} else if (amd64 ? n == 19 || n == 20 : n == 65 || n == 66) {
		w->next_iovec = call.args[1]; // readv, writev
	} else if (amd64 ? n == 46 || n == 47 : n == 211 || n == 212) {
		probe_read_user(&w->next_iovec, sizeof(u64), (void *)call.args[1] + 16); // msg_iov of sendmsg, recvmsg
	}
}

INLINE bool is_valid_frame(struct walk *w, u32 length, u8 type, u8 flags, u32 stream)
{
	if (length > (w->aligned ? H2_MAX_FRAME : H2_DEFAULT_MAX_FRAME) || stream >> 31)
		return 0;
	switch (type) {
	case H2_DATA: return stream & 1 && !(flags & ~0x09);
	case H2_HEADERS: return stream & 1 && !(flags & ~0x2d) && length;
	case H2_CONTINUATION: return stream & 1 && !(flags & ~0x04);
	case H2_PRIORITY: return stream && !flags && length == 5;
	case H2_RESET: return stream && !flags && length == 4;
	case H2_SETTINGS: return !stream && (flags ? flags == 1 && !length : length % 6 == 0);
	case H2_PING: return !stream && flags <= 1 && length == 8;
	case H2_GOAWAY: return !stream && !flags && length >= 8;
	case H2_WINDOW: return !flags && length == 4;
	case H2_PUSH: return 0;
	}
	return w->http2 && w->aligned && type <= H2_LAST_EXTENSION && length <= H2_MAX_CONTROL_FRAME;
}

// add_frame follows the latest stream through one frame, and returns the flags that apply to all of the frame's bytes.
INLINE u8 add_frame(struct walk *w, u8 type, u8 flags, u32 stream)
{
	if (type == H2_RESET && stream == w->stream)
		w->flags = w->flags & OPENS ? w->flags & ~OPENS : w->flags | ENDS;
	if (type != H2_DATA && type != H2_HEADERS && type != H2_CONTINUATION)
		return 0;
	if (stream != w->stream && type == H2_HEADERS && w->from_client) {
		w->flags |= w->flags & OPENS ? OTHER_CALL : OPENS;
		w->stream = stream;
	} else if (stream > w->stream) { // the start of this stream was not seen
		w->stream = stream;
	} else if (stream < w->stream) {
		// A client may still finish a request that the server has already answered.
		return w->from_client && flags & H2_END_STREAM ? 0 : MESSAGE | OTHER_CALL;
	}
	bool ends = !w->from_client && flags & H2_END_STREAM;
	return MESSAGE | (type == H2_DATA ? BODY : 0) | (ends ? ENDS : 0);
}

// advance moves past a frame or record. A frame ends its stream only with its last byte.
INLINE void advance(struct walk *w, u32 length, u8 flags)
{
	w->offset += length;
	w->last_flags = flags;
	w->flags |= w->offset > w->size ? flags & ~ENDS : flags;
}

// walk_step moves to the next buffer, or past the next frame or record. It returns 0 if the walk is over. It is global,
// so the verifier checks it only once.
__attribute__((noinline)) int walk_step(struct walk *w)
{
	if (!w || w->offset >= w->size)
		return 0;
	if (w->offset >= w->buffer_end) {
		struct user_iovec next;
		if (!w->next_iovec || probe_read_user(&next, sizeof(next), (void *)w->next_iovec))
			return 0;
		w->next_iovec += sizeof(next);
		w->buffer = next.base;
		w->buffer_start = w->buffer_end;
		w->buffer_end += next.size < w->size - w->buffer_end ? next.size : w->size - w->buffer_end;
		return 1;
	}
	u8 h[H2_HEADER_SIZE] = {};
	void *at = (void *)w->buffer + (w->offset - w->buffer_start);
	u32 available = w->buffer_end - w->offset;
	bool whole = available >= H2_HEADER_SIZE;
	if (available < TLS_HEADER_SIZE ||
	    (whole ? probe_read_user(h, H2_HEADER_SIZE, at) : probe_read_user(h, TLS_HEADER_SIZE, at)))
		return 0;
	u32 length = h[3] << 8 | h[4];
	if (!w->http2 && h[0] >= TLS_FIRST_TYPE && h[0] <= TLS_DATA && h[1] == 3 && h[2] <= 3 && length <= TLS_MAX_RECORD) {
		if (h[0] == TLS_DATA && w->records[0])
			w->records[1] = length;
		else if (h[0] == TLS_DATA)
			w->records[0] = length;
		w->tls = 1;
		advance(w, TLS_HEADER_SIZE + length, 0);
		return 1;
	}
	if (!whole || w->tls)
		return 0;
	length = h[0] << 16 | h[1] << 8 | h[2];
	u32 stream = (u32)h[5] << 24 | h[6] << 16 | h[7] << 8 | h[8];
	if (length == ('P' << 16 | 'R' << 8 | 'I') && h[3] == ' ' && h[4] == '*') {
		w->distinctive = 1;
		advance(w, H2_PREFACE_SIZE, 0);
		return 1;
	}
	if (!is_valid_frame(w, length, h[3], h[4], stream))
		return 0;
	if (h[3] != H2_DATA && h[3] != H2_CONTINUATION)
		w->distinctive = 1;
	advance(w, H2_HEADER_SIZE + length, add_frame(w, h[3], h[4], stream));
	return 1;
}

// find_frames walks the w->size bytes that were just read or written in the direction d. sequence is the TCP sequence
// number after them, or 0 on a Unix socket. The result is in w->flags and w->records.
INLINE void find_frames(struct walk *w, struct framing *f, struct direction *d, u32 sequence)
{
	w->http2 = f->http2;
	w->stream = f->stream;
	w->aligned = d->aligned && (!sequence || sequence - w->size == d->sequence);
	if (w->aligned && d->remaining)
		advance(w, d->remaining, d->flags);
	u32 stream_before = w->stream;
	find_buffers(w);
	for (int i = 0; i < MAX_WALK_STEPS && walk_step(w); i++)
		;
	// A connection is HTTP/2 from the first read or write that consists of whole, valid frames, or that has a valid
	// frame where the previous one says that the next begins.
	bool parsed = w->offset >= w->size;
	if (w->distinctive && !w->tls && (w->offset == w->size || (parsed && w->aligned)))
		f->http2 = 1;
	d->sequence = sequence;
	d->aligned = parsed && (f->http2 || w->tls || w->aligned || w->distinctive);
	d->remaining = w->offset - w->size;
	d->flags = w->last_flags;
	if (!f->http2) {
		w->flags = 0;
		return;
	}
	if (w->stream != stream_before) // the other direction may have changed it meanwhile
		f->stream = w->stream;
	w->flags |= parsed ? HTTP2 : HTTP2 | UNPARSED;
}
