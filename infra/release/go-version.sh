#!/bin/sh
# Prints the version of Go that builds the images and the packages, in the form of GOTOOLCHAIN.
sed -n 's/^FROM golang:\([0-9.]*\)-.*/go\1/p' "$(dirname "$0")/../../Dockerfile" | grep .
