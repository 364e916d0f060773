package run

import (
	"slices"
	"strings"
)

// isInCodec reports whether a stack's time is spent in encoding or decoding. The innermost package decides, apart from
// those that serve any caller, such as the runtime. A function further out says nothing about the work of its callees.
func isInCodec(frames string) bool {
	isInnermost := true
	for _, frame := range slices.Backward(strings.Split(withoutKernelFrames(frames), ";")) {
		owner, function := splitFrame(frame)
		if isCodecLibrary(frame, owner) {
			return true
		}
		if hasAnyPrefix(frame, generalPurposePrefixes) {
			continue
		}

		if isInnermost && hasAnyPrefix(strings.ToLower(function), codecVerbs) {
			return true
		}
		if owner != "" {
			return false
		}
		isInnermost = false // a C function has no package, and may be a helper of the library that calls it
	}
	return false
}

// withoutKernelFrames cuts a stack where an interrupt, a page fault or a system call enters the kernel.
func withoutKernelFrames(frames string) string {
	for _, entry := range []string{";asm_", ";entry_SYSCALL", ";el0"} {
		frames, _, _ = strings.Cut(frames, entry)
	}
	return frames
}

// splitFrame splits a frame into its package or class, which may be empty, and the name of its function.
func splitFrame(frame string) (owner, function string) {
	frame, _, _ = strings.Cut(frame, "[") // type arguments name other packages
	at := strings.LastIndexAny(frame, ".:")
	return frame[:max(at, 0)], frame[at+1:]
}

func isCodecLibrary(frame, owner string) bool {
	isSeparator := func(r rune) bool { return strings.ContainsRune("./:<> ", r) }
	for element := range strings.FieldsFuncSeq(owner, isSeparator) {
		if slices.Contains(codecPackages, element) {
			return true
		}
	}
	return hasAnyPrefix(frame, codecPrefixes)
}

func hasAnyPrefix(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// codecPackages holds the names of serialization libraries, as whole elements of a package's path.
var codecPackages = strings.Fields(`avro bincode bson capnp cbor easyjson fastjson flatbuffers gob go-json go-msgpack
	gson jackson json json-iterator jsoniter jute kryo msgpack nlohmann pickle prost protobuf pugi quick_xml rapidjson
	serde serde_json simdjson snakeyaml sonic thrift tinyxml2 ugorji xerces xml yaml`)

// codecPrefixes holds how the functions of serialization libraries begin that have no package of their own.
var codecPrefixes = strings.Fields(`json_ cJSON_ yajl_ yyjson_ xmlParse XML_Parse msgpack_ _pickle PyMarshal
	encoding/csv. encoding/asn1. gopkg.in/yaml boost::archive java.io.ObjectOutputStream java.io.ObjectInputStream
	v8::internal::Json v8::internal::Builtin_Json v8::internal::FastJson`)

// codecVerbs holds how a program's own or generated encoders and decoders begin, in lower case.
var codecVerbs = strings.Fields("marshal unmarshal serialize deserialize encode decode tojson fromjson parsefrom")

// generalPurposePrefixes holds how the frames of runtimes and standard libraries begin that work for any caller.
var generalPurposePrefixes = strings.Fields(`[ _ runtime. internal/ reflect. strconv. strings. bytes. bufio. unicode
	sync. sync/ sort. slices. maps. math. math/bits. fmt. io. time. encoding/ aeshash indexbyte gcWriteBarrier
	mem str malloc calloc realloc free cfree operator std:: core:: alloc::
	java.lang. java.util. java.io. java.nio. jdk.internal. sun. Interpreter OptoRuntime:: MemAllocator:: StubRoutines
	JVM_ v8:: Builtins_ unibrow:: Py`)
