package zookeeper

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"brownout/internal/target/kind"
)

// An installation is a ZooKeeper on this host, together with the Java that runs it.
type installation struct {
	java      string // the path of the java binary
	classPath string // the Java class path
	jar       string // the path of ZooKeeper's own jar
	version   string
}

// minJavaVersion is the oldest Java that has every feature that jvm/Garbage.java uses.
const minJavaVersion = 17

// debianJarDir is where Debian's packages install their jars.
const debianJarDir = "/usr/share/java"

func newMissingError(what, remedy string) error { return kind.NewMissingError("%s: %s", what, remedy) }

// findInstallation finds ZooKeeper in the directory home, or the host's package if home is "".
func findInstallation(home string) (installation, error) {
	var p installation
	var err error
	if p.java, err = findJava(); err != nil {
		return p, err
	}
	dir := debianJarDir
	classes := debianJarDir + "/zookeeper.jar:" + debianJarDir + "/slf4j-simple.jar:" +
		// Netty is needed for TLS.
		debianJarDir + "/netty-codec.jar:" + debianJarDir + "/netty-transport-native-unix-common.jar"
	if home != "" {
		if !isVisibleToNodes(home) {
			return p, newMissingError("nodes cannot access "+home, "move it under /opt")
		}
		dir = filepath.Join(home, "lib")
		classes = filepath.Join(home, "lib", "*")
	}
	jars, _ := filepath.Glob(filepath.Join(dir, "zookeeper-[0-9]*.jar")) // Glob fails only for a malformed pattern.
	switch {
	case len(jars) != 1 && home != "":
		return p, newMissingError(fmt.Sprintf("%s has %d files zookeeper-VERSION.jar, not one", dir, len(jars)),
			"set home to an unpacked apache-zookeeper-VERSION-bin archive")
	case len(jars) == 0:
		return p, newMissingError("ZooKeeper is not installed",
			"apt-get install zookeeper, or unpack Apache's archive under /opt and set target.config.home")
	}
	p.jar = jars[len(jars)-1]
	p.classPath = classes
	p.version = versionFromJarName(p.jar)
	if major, minor := parseMajorMinor(p.version); major < 3 || (major == 3 && minor < 8) {
		return p, newMissingError("ZooKeeper "+p.version+" is too old", "3.8 or later is required")
	}
	return p, nil
}

// findJava returns the path of a Java that is new enough.
func findJava() (string, error) {
	const install = "apt-get install default-jre-headless"
	path, err := exec.LookPath("java")
	if err != nil {
		return "", newMissingError("ZooKeeper needs Java, which is not installed", install)
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return "", fmt.Errorf("find Java: %w", err)
	}
	if !isVisibleToNodes(path) {
		return "", newMissingError("nodes cannot access "+path, "put a java under /usr or /opt first in the PATH")
	}
	release, err := os.ReadFile(filepath.Join(filepath.Dir(path), "../release"))
	if err != nil {
		return "", newMissingError(path+" has no release file with its version", install)
	}
	version := javaVersion(string(release))
	if major, _ := parseMajorMinor(version); major < minJavaVersion {
		return "", newMissingError(fmt.Sprintf("Java %s is too old, %d is needed", version, minJavaVersion), install)
	}
	return path, nil
}

// isVisibleToNodes reports whether a host path is accessible from inside the nodes.
func isVisibleToNodes(path string) bool {
	return strings.HasPrefix(path, "/usr/") || strings.HasPrefix(path, "/opt/") || strings.HasPrefix(path, "/nix/")
}

var javaVersionPattern = regexp.MustCompile(`(?m)^JAVA_VERSION="([^"]+)"`)

// javaVersion returns the version in the text of a Java installation's "release" file, or "" if it has none.
func javaVersion(release string) string {
	if m := javaVersionPattern.FindStringSubmatch(release); m != nil {
		return m[1]
	}
	return ""
}

// versionFromJarName returns the version in a jar's name, such as 3.8.0 for /usr/share/java/zookeeper-3.8.0.jar.
func versionFromJarName(jar string) string {
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(jar), "zookeeper-"), ".jar")
}

// parseMajorMinor returns the first two numbers of a version. A missing or invalid number is 0.
func parseMajorMinor(version string) (major, minor int) {
	parts := strings.SplitN(version, ".", 3)
	major, _ = strconv.Atoi(parts[0])
	if len(parts) > 1 {
		minor, _ = strconv.Atoi(parts[1])
	}
	return major, minor
}
