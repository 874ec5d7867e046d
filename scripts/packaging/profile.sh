# shellcheck shell=bash
# Builds the shipped programs with profile-guided optimization (decision 0001).
# Source it after lib.sh, and set `work` to a temporary directory.
# shellcheck disable=SC2154

optimized=$root/.build-optimized

uses_profile() {
    [[ ${PROFILE:-1} == [01] ]] || die "PROFILE=$PROFILE: expected 0 or 1"
    [[ ${PROFILE:-1} == 1 ]] || return 1
    [[ $(swiftc -frontend -help-hidden) == *-ir-profile-generate* ]] && return
    warn "Only Swift 6.3 and later can optimize with a profile, so these programs will be slower."
    return 1
}

# build_programs DIRECTORY OPTION...
build_programs() {
    local program
    refresh_commit
    for program in parley-node parley; do
        swift build -c release --static-swift-stdlib --scratch-path "$1" --product "$program" "${@:2}" </dev/null
    done
}

# run_load PROGRAMS: fails unless these programs serve the whole training load.
run_load() {
    quietly scripts/benchmarks/train-node.py "$1" "$(mktemp -d -p "$work")" "${PORT_BASE:-$((20000 + RANDOM % 9000))}"
}

# record_profile FILE
record_profile() {
    local clang
    # Debian's LLVM is too old for the format.
    clang=$(swiftc -print-target-info | sed -n 's|.*"runtimeResourcePath": "\(.*\)/lib/.*|\1/bin/clang|p')
    say "Building instrumented programs, to record a profile (PROFILE=0 skips that)"
    # Without -Xfrontend, the driver silently drops the option.
    build_programs "$optimized/instrumented" -debug-info-format none \
        -Xswiftc -Xfrontend -Xswiftc -ir-profile-generate -Xlinker -u__llvm_profile_runtime \
        -Xlinker "$("$clang" -print-resource-dir)/lib/linux/libclang_rt.profile-$(uname -m).a"
    say "Recording the profile"
    LLVM_PROFILE_FILE=$work/%p.profraw run_load "$optimized/instrumented/release"
    "${clang%/*}/llvm-profdata" merge --output "$work/profile" "$work"/*.profraw
    mv "$work/profile" "$1"
    rm -rf "$optimized/instrumented"
}

# Writes the programs and their objects to $optimized/release.
build_with_profile() {
    local digest profile=$optimized/node.profdata
    install_missing python3
    digest=$({
        swiftc --version 2>&1
        find Package.swift Sources scripts/{packaging/profile.sh,benchmarks/{train-node,bench_cluster}.py} -type f ! -name commit.h \
            ! -path 'Sources/SimNet/*' ! -path 'Sources/bins/parley-sim/*' ! -path 'Sources/bins/parley-bench/*' -print0 |
            sort -z | xargs -0 sha256sum
    } | sha256sum)
    # The compiler ignores the profile of a function that has changed, and SwiftPM does not notice a
    # new profile.
    [[ -f $optimized/digest && $(<"$optimized/digest") == "$digest" ]] || rm -rf "$optimized"
    mkdir -p "$optimized"
    say "$digest" >"$optimized/digest"
    [[ -e $profile ]] || record_profile "$profile"
    say "Building the programs with the profile"
    build_programs "$optimized" -Xswiftc -Xfrontend -Xswiftc -ir-profile-use="$profile"
}
