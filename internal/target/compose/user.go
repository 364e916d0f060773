package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/cluster"
)

// A containerUser is the user and the groups that a container's processes run as.
type containerUser struct {
	uid, gid int
	groups   []int
	home     string
}

// lookupUser resolves spec, which is USER or USER:GROUP, and the supplementary groups in groupAdd. passwd and group
// hold the image's /etc/passwd and /etc/group. A numeric ID needs no entry in them.
func lookupUser(spec string, groupAdd []string, passwd, group string) (containerUser, error) {
	user, primary, _ := strings.Cut(spec, ":")
	entry, uid, err := lookupID("user", cmp.Or(user, "0"), passwd)
	if err != nil {
		return containerUser{}, err
	}
	a := containerUser{uid: uid, home: "/"}
	if uid == 0 {
		a.home = "/root"
	}
	if len(entry) >= 6 {
		a.home = cmp.Or(entry[5], a.home)
		if primary == "" {
			primary = entry[3]
			for _, g := range parseRecords(group) {
				if slices.Contains(strings.Split(g[3], ","), entry[0]) {
					groupAdd = append(slices.Clip(groupAdd), g[2])
				}
			}
		}
	}
	if _, a.gid, err = lookupID("group", cmp.Or(primary, "0"), group); err != nil {
		return containerUser{}, err
	}
	for _, name := range groupAdd {
		_, gid, err := lookupID("group", name, group)
		if err != nil {
			return containerUser{}, err
		}
		a.groups = append(a.groups, gid)
	}
	return a, nil
}

// lookupID finds a name or a numeric ID in the content of a passwd or group file. entry is nil for a numeric ID that
// the file does not list.
func lookupID(what, name, file string) (entry []string, id int, err error) {
	number := name
	for _, r := range parseRecords(file) {
		if r[0] == name || r[2] == name {
			entry = r
			number = r[2]
			break
		}
	}
	if id, err = strconv.Atoi(number); err != nil {
		return nil, 0, fmt.Errorf("the image has no %s %q; use a name that it has, or a number", what, name)
	}
	if id < 0 || id >= cluster.ContainerIDs {
		return nil, 0, fmt.Errorf("%s %d is not in 0 to %d", what, id, cluster.ContainerIDs-1)
	}
	return entry, id, nil
}

func parseRecords(file string) (all [][]string) {
	for line := range strings.SplitSeq(file, "\n") {
		if fields := strings.Split(line, ":"); len(fields) >= 4 {
			all = append(all, fields)
		}
	}
	return all
}
