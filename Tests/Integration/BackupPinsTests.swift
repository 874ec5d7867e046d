import Protocols
import Testing

@testable import LiveNet

@Suite struct BackupPinsTests {
    @Test("slow backups keep at most two outdated snapshots, until their downloads end")
    func limit() {
        var pins = BackupPins()
        let reader = DirectoryReader(path: "unread")
        var downloads: [any FileSource] = []
        for snapshot in ["first", "second"] {
            #expect(pins.admitsBackup)
            downloads.append(pins.pin([snapshot], in: reader))
            #expect(pins.admitsBackup)
            #expect(pins.postponing([.delete(snapshot)]) == [])
        }
        #expect(!pins.admitsBackup)

        downloads.removeFirst()
        #expect(pins.admitsBackup)
        #expect(pins.postponing([]) == [.delete("first"), .syncDirectory])
        withExtendedLifetime(downloads) { #expect(pins.hasPostponed) }
    }
}
