# shellcheck shell=bash
# Links the objects of an optimized build into programs that need only glibc 2.28 and libgcc
# (docs/internals/Design.md#builds). Source it after lib.sh, and set `work` to a temporary directory.
# shellcheck disable=SC2154

glibc=2.28
sysroot=$cache/glibc-$glibc/$(uname -m)-conda-linux-gnu/sysroot
# Debian's static libraries. libtinfo6 has the license of ncurses.
static_packages=(libssl-dev libexpat1-dev libhiredis-dev libuv1-dev libncurses-dev libtinfo6 zlib1g-dev)
# Debian has no static simdjson, and its static curl needs GSSAPI, which is only a shared library.
source_packages=(curl simdjson)

# The headers and static libraries of other systems need more of a newer glibc than compat.c adds.
can_link_portably() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }

# is_portable PROGRAM...: true if they need only the oldest supported glibc and libgcc.
is_portable() {
    local headers
    headers=$(objdump --private-headers "$@") || die "these are not programs: $*"
    awk -v minor="${glibc#2.}" '
        $1 == "NEEDED" && $2 !~ /^(ld-linux.*|lib(c|m|dl|rt|util|pthread|gcc_s))\.so/ { exit 1 }
        $NF ~ /^GLIBC_2\./ && int(substr($NF, 9)) > minor { exit 1 }' <<<"$headers"
}

# Debian no longer has this glibc. Rattler is a conda client that pip can install.
fetch_sysroot() {
    local prefix=$cache/glibc-$glibc
    [[ ! -e $prefix/complete ]] || return 0
    say "Downloading glibc $glibc from conda-forge (only the first time)"
    rm -rf "$prefix"
    python3 -m venv "$work/rattler"
    quietly "$work/rattler/bin/pip" install py-rattler==0.30.0
    quietly "$work/rattler/bin/python" deployment/portable/sysroot.py "$glibc" "$prefix"
    touch "$prefix/complete"
}

# With its own lists, so that it needs no root and no deb-src line in the system's settings.
private_apt() {
    apt-get -qq -o Dir::Etc::SourceList="$cache/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o Dir::State::Lists="$cache/apt/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$cache/apt" "$@"
}

# Uses the system's Debian mirrors.
update_package_lists() {
    local kind
    mkdir -p "$cache/apt/lists/partial"
    for kind in deb deb-src; do
        apt-get indextargets --format "$kind \$(REPO_URI) \$(RELEASE) main" 'Origin: Debian'
    done | awk '$3 ~ /^bookworm/' | sort -u >"$cache/apt/sources.list"
    grep -q bookworm-security "$cache/apt/sources.list" ||
        die "apt has no list of Debian's security updates (bookworm-security): check its sources, and run apt-get update"
    quietly private_apt update --error-on=any
}

# Only HTTP and HTTPS. The programs look for the system's CA certificates when they run.
build_curl() (
    cd curl-*/ &&
        ./configure CFLAGS='-O2 -fstack-protector-strong' CPPFLAGS=-D_FORTIFY_SOURCE=2 \
            --disable-shared --disable-dependency-tracking --with-pic --with-openssl --with-zlib --with-ca-fallback \
            --without-{brotli,zstd,libpsl,libidn2,libgsasl,nghttp2,librtmp,libssh2,gssapi,ca-bundle,ca-path} \
            --disable-{ldap,ftp,file,rtsp,dict,telnet,tftp,pop3,imap,smb,smtp,gopher,mqtt,manual,netrc} &&
        make -C lib -j "$(nproc)" && cp lib/.libs/libcurl.a ../static
)

build_simdjson() (
    cd simdjson-*/ &&
        g++ -O2 -fstack-protector-strong -std=c++17 -fPIC -DNDEBUG -DSIMDJSON_THREADS_ENABLED=1 \
            -Iinclude -Isrc -c src/simdjson.cpp && ar rcs ../static/libsimdjson.a simdjson.o
)

# build_libraries DIRECTORY: the static libraries, their licenses, and a list of their versions.
build_libraries() (
    say "Building the static libraries (again only when Debian updates one)"
    mkdir -p "$work/libraries/static"
    cd "$work/libraries" || exit
    quietly private_apt download "${static_packages[@]}"
    # This applies Debian's patches.
    quietly private_apt source "${source_packages[@]}"
    for package in *.deb; do dpkg-deb --extract "$package" files; done
    cp files/usr/lib/*/lib{ssl,crypto,expat,hiredis,ncursesw,tinfo,z}.a static
    cp files/usr/lib/*/libuv_a.a static/libuv.a
    for package in *.deb; do
        name=$(dpkg-deb --show --showformat '${source:Package}' "$package")
        dpkg-deb --show --showformat "$name \${source:Version}\n" "$package" >>static/versions
        cp "files/usr/share/doc/${package%%_*}/copyright" "static/$name.license"
    done
    for name in "${source_packages[@]}"; do
        quietly "build_$name"
        say "$name $(dpkg-parsechangelog -S Version -l "$name"-*/debian/changelog)" >>static/versions
        cp "$name"-*/debian/copyright "static/$name.license"
    done
    rm -rf "$cache"/static-*
    mv static "$1.new"
    mv "$1.new" "$1"
)

# Changes with the recipe, and when Debian publishes a fix. The installed packages may be older.
libraries_digest() {
    {
        declare -f build_curl build_simdjson build_libraries
        private_apt download --print-uris "${static_packages[@]}"
        private_apt source --print-uris "${source_packages[@]}"
    } | sha256sum | cut -c -16
}

# print_licenses VERSIONS FILE...: the licenses, followed by the standard texts that they refer to.
print_licenses() {
    local file
    printf 'parley and parley-node contain these libraries:\n\n%s\n' "$1"
    {
        printf '%s\n' "${@:2}"
        grep -ohE '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "${@:2}" | xargs realpath | sort -u
    } | while IFS= read -r file; do
        printf '\n======== %s ========\n\n' "$(basename "$file" .license)"
        cat "$file"
    done
}

# link_program OBJECTS PROGRAM LINKER OPTION...
link_program() {
    local list=$1/$2.product/Objects.LinkFileList
    [[ -s $list ]] || die "$1 has no objects of $2: run make build"
    # The libraries of the modules that the Swift code imports.
    xargs swift-autolink-extract -o "$work/imported" <"$list"
    # The Swift runtime finds its metadata by the bounds of sections, which must not be collected.
    quietly "${@:3}" "@$list" "@$work/imported" -ldispatch -lBlocksRuntime -lsimdjson -lncursesw -ltinfo -lrt \
        -fuse-ld=lld -pie -static-libstdc++ -Wl,--defsym,"main=${2//-/_}_main" \
        -Wl,--gc-sections,-z,nostart-stop-gc,-z,relro,-z,now,--build-id,--strip-debug \
        -Wl,--allow-shlib-undefined,--export-dynamic-symbol=parley_libraries
}

# link_portably OBJECTS DIRECTORY: writes both programs and THIRD-PARTY-LICENSES into the directory.
link_portably() {
    local static runtime toolchain gcc versions program
    install_missing g++ make dpkg-dev python3 python3-venv
    fetch_sysroot
    update_package_lists
    static=$cache/static-$(libraries_digest)
    [[ -d $static ]] || build_libraries "$static"

    runtime=$(swiftc -print-target-info -static-stdlib | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')
    toolchain=${runtime%/lib/*}
    gcc=$(dirname "$(gcc -print-libgcc-file-name)")
    versions=$({
        cat "$static/versions"
        dpkg-query --show --showformat 'libstdc++ ${Version}\n' "libstdc++-${gcc##*/}-dev"
        swiftc --version 2>&1 | sed -n 's/.*Swift version \([^ ]*\).*/swift \1/p'
    } | sort -u)
    mkdir -p "$2" "$work/link"
    cp "$static"/*.license "$work/link"
    cp "$toolchain/share/swift/LICENSE.txt" "$work/link/swift.license"
    cp /usr/share/doc/libstdc++6/copyright "$work/link/libstdc++.license"
    print_licenses "$versions" "$work"/link/*.license >"$2/THIRD-PARTY-LICENSES"

    # For --version --verbose.
    gcc -c -x c -o "$work/link/versions.o" - <<<"const char parley_libraries[] = \"${versions//$'\n'/\\n}\";"
    gcc -c -O2 -fPIC -o "$work/link/compat.o" deployment/portable/compat.c
    # The static libgcc needs glibc 2.35.
    cp "$(gcc -print-file-name=libgcc_s.so.1)" "$work/link"
    for program in parley-node parley; do
        link_program "$1" "$program" "$toolchain/bin/clang++" -o "$2/$program" \
            --sysroot="$sysroot" --gcc-install-dir="$gcc" -B"$sysroot/usr/lib64" \
            -L{"$static","$work/link","$runtime/linux","$sysroot/usr/lib64","$sysroot/lib64"} \
            "$runtime/linux/$(uname -m)/swiftrt.o" "$work"/link/*.o
        is_portable "$2/$program" ||
            die "$program needs a library that scripts/packaging/portable.sh lacks: $(objdump -p "$2/$program" | grep NEEDED)"
    done
}
