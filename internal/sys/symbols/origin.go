package symbols

import (
	"runtime/debug"
	"slices"
	"strings"
)

// An Origin is the kind of code that a function belongs to.
type Origin uint8

// Origins of functions.
const (
	FromRuntime     Origin = iota // the language's runtime or standard library; also a function without a name
	FromLibrary                   // a dependency or a framework
	FromApplication               // the program's own code
)

// A VM is a language's virtual machine or interpreter. The functions of its programs are named only in a perf map.
type VM string

// The runtimes that are recognized.
const (
	JVM    VM = "JVM"
	NodeJS VM = "Node.js"
	Python VM = "Python"
)

// runtimeBySymbol maps a function that a runtime's executable or library exports to that runtime.
var runtimeBySymbol = map[string]VM{
	"JVM_MonitorWait": JVM, "napi_create_function": NodeJS, "_PyEval_EvalFrameDefault": Python,
}

func hasAnyPrefix(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// systemLibraries lists how the file names of the C and C++ runtimes and of memory allocators begin.
var systemLibraries = []string{
	"libc.", "libc-", "libm.", "libm-", "libpthread", "librt", "libdl", "ld-", "libstdc++", "libc++", "libgcc",
	"libstd-", "libjemalloc", "libtcmalloc", "libmimalloc",
}

// Functions of the standard libraries of C, C++ and Rust, and of common dependencies, that are linked into an
// executable.
var (
	linkedRuntimePrefixes = []string{
		"_", "std::", "core::", "alloc::", "<std::", "<core::", "<alloc::", "pthread_", "clock_", "futex", "epoll_",
		"je_", "operator new", "operator delete",
	}
	linkedRuntimeFunctions = []string{
		"fsync", "fdatasync", "read", "write", "pread", "pread64", "pwrite", "pwrite64", "syscall", "poll", "ppoll",
		"select", "nanosleep", "usleep", "send", "recv", "malloc", "calloc", "realloc", "free", "memcpy", "memmove",
		"memset", "memcmp", "strlen", "start_thread", "clone", "clone3",
	}
	linkedLibraryPrefixes = []string{
		"tokio::", "hyper::", "serde", "parking_lot", "hashbrown::", "boost::", "absl::", "google::", "folly::",
	}
)

// nativeOrigin returns the origin of a function of C, C++ or Rust. fileName is the base name of its ELF file.
func nativeOrigin(name, fileName string) Origin {
	switch {
	case hasAnyPrefix(fileName, systemLibraries) && strings.Contains(fileName, ".so"),
		hasAnyPrefix(name, linkedRuntimePrefixes), slices.Contains(linkedRuntimeFunctions, name):
		return FromRuntime
	case strings.Contains(fileName, ".so"), hasAnyPrefix(name, linkedLibraryPrefixes):
		return FromLibrary
	}
	return FromApplication
}

// goOrigin returns the origin of a function of the Go program that build describes. A module that is replaced by a
// directory belongs to the application, as in a repository with several modules.
func goOrigin(name string, build *debug.BuildInfo) Origin {
	name, _, _ = strings.Cut(name, "[") // type arguments contain the paths of other packages
	name = strings.ReplaceAll(name, "%2e", ".")
	owner := &debug.Module{}
	for _, module := range append([]*debug.Module{&build.Main}, build.Deps...) {
		rest, found := strings.CutPrefix(name, module.Path)
		if found && strings.IndexAny(rest, "./") == 0 && len(module.Path) > len(owner.Path) {
			owner = module
		}
	}
	host, _, hasSlash := strings.Cut(name, "/")
	switch {
	case strings.HasPrefix(name, "main."), owner == &build.Main, owner.Version == "(devel)":
		return FromApplication
	case owner.Replace != nil && !strings.HasPrefix(owner.Replace.Version, "v"):
		return FromApplication
	case strings.HasPrefix(name, "golang.org/x/"):
		return FromRuntime
	case owner.Path != "", hasSlash && strings.Contains(host, "."):
		return FromLibrary
	}
	return FromRuntime
}

// Packages of the JDK and of other languages on the JVM, and packages of common frameworks and libraries.
var (
	javaRuntimePackages = []string{
		"java.", "javax.", "jdk.", "sun.", "com.sun.", "kotlin.", "kotlinx.", "scala.", "clojure.", "groovy.",
	}
	javaLibraryPackages = []string{
		"jakarta.", "org.springframework.", "org.eclipse.", "org.apache.catalina.", "org.apache.coyote.",
		"org.apache.tomcat.", "org.apache.commons.", "org.apache.logging.", "org.apache.log4j.", "org.apache.http.",
		"org.apache.hc.", "org.apache.avro.", "org.apache.thrift.", "org.apache.kafka.clients.", "org.glassfish.",
		"org.hibernate.", "org.jboss.", "org.xnio.", "org.slf4j.", "org.postgresql.", "org.mariadb.", "org.sqlite.",
		"org.h2.", "org.json.", "org.yaml.", "org.bouncycastle.", "io.netty.", "io.grpc.", "io.vertx.", "io.undertow.",
		"io.quarkus.", "io.micronaut.", "io.micrometer.", "io.opentelemetry.", "io.javalin.", "io.ktor.", "io.lettuce.",
		"io.reactivex.", "com.fasterxml.", "tools.jackson.", "com.google.", "com.zaxxer.", "com.mysql.", "com.mongodb.",
		"com.esotericsoftware.", "com.github.benmanes.", "ch.qos.logback.", "reactor.", "akka.", "okhttp3.", "okio.",
		"redis.clients.",
	}
)

// javaOrigin returns the origin of a method, given with its package and class.
func javaOrigin(name string) Origin {
	switch {
	case hasAnyPrefix(name, javaRuntimePackages), strings.Contains(name, "$$"): // "$$" marks a generated class
		return FromRuntime
	case hasAnyPrefix(name, javaLibraryPackages):
		return FromLibrary
	}
	return FromApplication
}
