import LiveCodecs
import ParleyKernel
import Glibc
import Synchronization

/// The severity of a log line.
public enum LogLevel: UInt8, Comparable, Sendable, CaseIterable {
    /// Details, for example to follow one message through the program.
    case debug
    /// Normal events.
    case info
    /// Something is wrong, but the program handles it.
    case warning
    /// Something failed.
    case error

    public static func < (a: LogLevel, b: LogLevel) -> Bool { a.rawValue < b.rawValue }

    /// Parses the value of `LOG_LEVEL`, ignoring case; `nil` if it is invalid.
    public init?(_ text: String) {
        switch text.lowercased() {
        case "debug", "trace": self = .debug
        case "info", "": self = .info
        case "warning", "warn": self = .warning
        case "error", "critical": self = .error
        default: return nil
        }
    }

    /// The label in a log line.
    var name: StaticString {
        switch self {
        case .debug: "DEBUG"
        case .info: "INFO"
        case .warning: "WARNING"
        case .error: "ERROR"
        }
    }
}

/// The format of a log line.
public enum LogFormat: Sendable {
    /// `time LEVEL message key=value`
    case text
    /// One JSON object.
    case json

    /// Parses the value of `LOG_FORMAT`; `nil` if it is invalid.
    public init?(_ text: String) {
        switch text.lowercased() {
        case "text", "": self = .text
        case "json": self = .json
        default: return nil
        }
    }
}

/// The value of one field of a log line. Expressible by literals and string interpolation.
public enum LogValue: Equatable, Sendable, ExpressibleByStringInterpolation,
    ExpressibleByIntegerLiteral, ExpressibleByBooleanLiteral
{
    case text(String)
    case number(Int64)
    case flag(Bool)

    public init(stringLiteral value: String) { self = .text(value) }
    public init(integerLiteral value: Int64) { self = .number(value) }
    public init(booleanLiteral value: Bool) { self = .flag(value) }
    /// Converts any integer. A value that does not fit in `Int64` is logged as a string.
    public static func int(_ value: some BinaryInteger) -> LogValue {
        Int64(exactly: value).map { .number($0) } ?? .text("\(value)")
    }
}

/// The fields of a log line, in output order.
public struct LogFields: Sendable, ExpressibleByDictionaryLiteral {
    package var fields: [(StaticString, LogValue)]

    public init(dictionaryLiteral elements: (StaticString, LogValue)...) { fields = elements }
}

/// Why the log file cannot be opened.
public struct LogFileError: Error, Equatable, Sendable, CustomStringConvertible {
    public let path: String
    /// The `errno` value.
    public let code: Int32

    public var description: String {
        "LOG_FILE=\(path) cannot be opened for appending: \(errnoMessage(code)); "
            + "choose a file in a directory that this user can write to"
    }
}

/// Writes one line per event with a single `write`, so that lines of several processes do not mix.
///
/// Fields of a line below the level are never evaluated. A line that cannot be written is dropped
/// silently. This includes lines to a full pipe, because the node must not block. A log file
/// reserves some disk space, so that errors can still be written when the disk is full.
public final class Log: Sendable {
    /// The minimum level that is written.
    public let level: LogLevel
    private let format: LogFormat
    package let descriptor: Int32
    /// The path of the log file; nil when logging to a descriptor.
    private let path: String?
    /// An unnamed file that reserves disk space for errors; -1 if there is none.
    private let reserve: Int32
    private static let reservedBytes: off_t = 64 << 10
    /// The number of lines dropped because the log's reader was too slow.
    private let droppedLines = Atomic(0)
    /// Set by `writeLast`: all other lines are dropped.
    private let isMuted = Atomic(false)
    /// The number of threads in `write`.
    private let writers = Atomic(0)
    /// Receives the lines in place of the descriptor.
    private let handler: (@Sendable (String) -> Void)?

    /// Creates a log that writes to a descriptor, standard error by default. It never closes it.
    /// A `handler` gets each line instead, without its newline.
    public init(
        level: LogLevel = .info, format: LogFormat = .text, descriptor: Int32 = 2,
        handler: (@Sendable (String) -> Void)? = nil
    ) {
        self.level = level
        self.format = format
        self.descriptor = descriptor
        path = nil
        reserve = -1
        self.handler = handler
    }

    /// Creates a log that appends to a file, which stays open for the life of the process.
    public init(level: LogLevel, format: LogFormat, file path: String) throws(LogFileError) {
        descriptor = try Self.openFile(path)
        self.level = level
        self.format = format
        self.path = path
        reserve = Self.reserveSpace(beside: path)
        handler = nil
    }

    private static func openFile(_ path: String) throws(LogFileError) -> Int32 {
        let file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o640)
        guard file >= 0 else { throw LogFileError(path: path, code: errno) }
        return file
    }

    /// Reopens the file by path. After logrotate has renamed the old file, this creates a new one.
    public func reopen() {
        guard let path else { return }
        do throws(LogFileError) {
            let file = try Self.openFile(path)
            dup2(file, descriptor)
            _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
            close(file)
        } catch {
            self.error("still logging to the old file: \(error)")
        }
    }

    /// Reserves space on the log's file system. The kernel frees it when the process exits, even
    /// after a crash.
    private static func reserveSpace(beside path: String) -> Int32 {
        let directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
        let unnamed: Int32 = 0o20000000 | O_DIRECTORY  // O_TMPFILE, which Swift cannot import
        let file = Glibc.open(directory, unnamed | O_RDWR | O_CLOEXEC, 0o600)
        if file >= 0 { posix_fallocate(file, 0, reservedBytes) }
        return file
    }

    @inline(__always)
    public func debug(
        _ message: @autoclosure () -> String, _ fields: @autoclosure () -> LogFields = [:]
    ) {
        if level <= .debug { write(.debug, message(), fields()) }
    }

    @inline(__always)
    public func info(
        _ message: @autoclosure () -> String, _ fields: @autoclosure () -> LogFields = [:]
    ) {
        if level <= .info { write(.info, message(), fields()) }
    }

    @inline(__always)
    public func warning(
        _ message: @autoclosure () -> String, _ fields: @autoclosure () -> LogFields = [:]
    ) {
        if level <= .warning { write(.warning, message(), fields()) }
    }

    @inline(__always)
    public func error(
        _ message: @autoclosure () -> String, _ fields: @autoclosure () -> LogFields = [:]
    ) {
        if level <= .error { write(.error, message(), fields()) }
    }

    /// Writes a line regardless of the configured level.
    public func write(_ level: LogLevel, _ message: String, _ fields: LogFields) {
        writers.add(1, ordering: .sequentiallyConsistent)
        defer { writers.subtract(1, ordering: .sequentiallyConsistent) }
        if !isMuted.load(ordering: .sequentiallyConsistent) { emit(level, message, fields) }
    }

    /// Writes the line that explains an exit, regardless of the configured level. No line of any
    /// thread follows it. Does nothing if there already is such a line.
    package func writeLast(_ level: LogLevel, _ message: String, _ fields: LogFields = [:]) {
        if mute() { emit(level, message, fields) }
    }

    /// Drops all further lines, and waits briefly for those that are being written. Returns false
    /// if the log was already muted. Safe to call from a signal handler.
    @discardableResult
    package func mute() -> Bool {
        let wasMuted = isMuted.exchange(true, ordering: .sequentiallyConsistent)
        var milliseconds = 0
        while writers.load(ordering: .sequentiallyConsistent) > 0, milliseconds < 200 {
            poll(nil, 0, 1)
            milliseconds += 1
        }
        return !wasMuted
    }

    package func unmute() { isMuted.store(false, ordering: .sequentiallyConsistent) }

    /// An error line for a signal handler, which cannot format one. Its time is that of 1970.
    package func preparedLine(_ message: String) -> [UInt8] {
        Self.line(.error, message, [:], at: WallTime(milliseconds: 0), format: format)
    }

    private func emit(_ level: LogLevel, _ message: String, _ fields: LogFields) {
        if let handler {
            let line = Self.line(level, message, fields, at: .now, format: format)
            return handler(String(decoding: line.dropLast(), as: UTF8.self))
        }
        var reader = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        guard poll(&reader, 1, level == .error ? 100 : 0) > 0 else {
            droppedLines.add(1, ordering: .relaxed)
            return
        }
        let dropped = droppedLines.exchange(0, ordering: .relaxed)
        if dropped > 0 {
            emit(
                .warning, "log lines were dropped: the log was not read in time",
                ["lines": .number(Int64(dropped))])
        }
        let line = Self.line(level, message, fields, at: .now, format: format)
        _ = transferAll(line.count) { done in
            let rest = Array(line[done...])
            let wrote = Glibc.write(descriptor, rest, rest.count)
            let retries = wrote < 0 && errno == ENOSPC && level == .error && freeReserve()
            return retries ? Glibc.write(descriptor, rest, rest.count) : wrote
        }
    }

    /// Frees the space reserved for errors. Returns false if none is left.
    @discardableResult
    package func freeReserve() -> Bool {
        var status = stat()
        guard fstat(reserve, &status) == 0, status.st_size > 0 else { return false }
        return ftruncate(reserve, 0) == 0
    }

    /// The bytes of one line, newline included.
    static func line(
        _ level: LogLevel, _ message: String, _ fields: LogFields, at time: WallTime,
        format: LogFormat
    ) -> [UInt8] {
        var line =
            switch format {
            case .json: jsonLine(level, message, fields, at: time)
            case .text: textLine(level, message, fields, at: time)
            }
        // Terminals interpret U+0080 to U+009F as control characters, like ESC. In UTF-8 they are
        // C2 80 to C2 9F.
        for index in line.indices.dropLast() where line[index] == 0xC2 && line[index + 1] < 0xA0 {
            line[index] = UInt8(ascii: "?")
            line[index + 1] = UInt8(ascii: "?")
        }
        // A bidirectional control in a name would reverse the rest of the line. The first is D8 9C.
        guard line.contains(where: { $0 >= 0xD8 }) else { return line }
        let scalars = String(decoding: line, as: UTF8.self).unicodeScalars
        return scalars.flatMap { ($0.properties.isBidiControl ? "?" : String($0)).utf8 }
    }

    private static func jsonLine(
        _ level: LogLevel, _ message: String, _ fields: LogFields, at time: WallTime
    ) -> [UInt8] {
        var json = JSONWriter()
        json.beginObject()
        json.field("time", iso8601(time))
        json.field("level", level.name)
        json.field("message", message)
        for (key, value) in fields.fields {
            json.key(key)
            switch value {
            case .text(let text): json.value(text)
            case .number(let number): json.value(number)
            case .flag(let flag): json.value(flag)
            }
        }
        json.endObject()
        return json.bytes + [UInt8(ascii: "\n")]
    }

    private static func textLine(
        _ level: LogLevel, _ message: String, _ fields: LogFields, at time: WallTime
    ) -> [UInt8] {
        var line: [UInt8] = []
        line.reserveCapacity(160)
        line.append(contentsOf: iso8601(time).utf8)
        line.append(UInt8(ascii: " "))
        level.name.withUTF8Buffer { line.append(contentsOf: $0) }
        line.append(UInt8(ascii: " "))
        appendPrintable(message, to: &line)
        for (key, value) in fields.fields {
            line.append(UInt8(ascii: " "))
            key.withUTF8Buffer { line.append(contentsOf: $0) }
            line.append(UInt8(ascii: "="))
            switch value {
            case .number(let number): line.append(contentsOf: String(number).utf8)
            case .flag(let flag): line.append(contentsOf: (flag ? "true" : "false").utf8)
            case .text(let text): appendValue(text, to: &line)
            }
        }
        line.append(UInt8(ascii: "\n"))
        return line
    }

    /// Quotes a value that could be misread as several fields.
    private static func appendValue(_ text: String, to line: inout [UInt8]) {
        let plain = text.utf8.allSatisfy { $0 > 0x20 && $0 != 0x22 && $0 != 0x3D && $0 != 0x7F }
        if plain && !text.isEmpty {
            line.append(contentsOf: text.utf8)
        } else {
            text.appendJSON(to: &line)
        }
    }

    /// Replaces control characters with spaces, so that a newline in a name cannot forge a log
    /// line.
    private static func appendPrintable(_ text: String, to line: inout [UInt8]) {
        for byte in text.utf8 { line.append(byte < 0x20 || byte == 0x7F ? 0x20 : byte) }
    }
}

/// Formats a time in UTC with milliseconds (ISO 8601, RFC 3339).
public func iso8601(_ time: WallTime) -> String {
    // The offset is always +00:00.
    CivilTime(time).text.dropLast(6) + "Z"
}

/// The system's message for an `errno` value.
package func errnoMessage(_ code: Int32) -> String {
    strerror(code).map { String(cString: $0) } ?? "error \(code)"
}
