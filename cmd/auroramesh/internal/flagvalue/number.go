package flagvalue

import (
	"strconv"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// CheckNotZero returns an error if the value of a flag is 0. The API treats 0 as a missing value and would use its
// default.
func CheckNotZero(name string, n, most int) error {
	var wrong fault.Fields
	if n == 0 {
		wrong.Add(name, "0", "a whole number from 1 to "+strconv.Itoa(most))
	}
	return wrong.Err("the flags are not valid")
}

// CheckConcurrency adds an error unless n is between 1 and 64.
func CheckConcurrency(wrong *fault.Fields, n int) {
	if n < 1 || n > 64 {
		wrong.Add("concurrency", strconv.Itoa(n), "a whole number from 1 to 64")
	}
}
