// The event loop. Declared here so that Swift imports libuv as the module CUV.
#pragma once
#include <uv.h>

// Swift's Glibc module lacks this GNU extension.
#include <linux/falloc.h>
int fallocate(int fd, int mode, off_t offset, off_t length);

// So is POLLRDHUP, which has the same value for epoll.
#include <sys/epoll.h>
static const int PARLEY_POLLRDHUP = EPOLLRDHUP;
