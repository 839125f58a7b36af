//go:build !linux

package sitetest

import "syscall"

// endWithTests returns nil, because only Linux can end a process together with its parent.
func endWithTests() *syscall.SysProcAttr { return nil }
