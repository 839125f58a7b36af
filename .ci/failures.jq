# Reads the lines of `go test -json`. Prints the first line of each message of the failed tests, without the logs of sites.
[inputs | select(.Test)] | group_by(.Test)[] | select(any(.Action == "fail"))
| "\n\(.[0].Test):\n", (.[].Output // empty | select(test("^ +(?!testlog)\\w+\\.go:\\d+: ")))
