// Package citest tests the Makefile, the scripts in .ci and the GitHub action, with stand-ins for Go and sudo.
package citest
