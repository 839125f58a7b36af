package sitetest

import "syscall"

// endWithTests returns the attributes with which a process ends with the tests, even if they are killed.
func endWithTests() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
