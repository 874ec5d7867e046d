import Foundation
import PackagePlugin

/// Has `scripts/write-commit` note the commit whenever SwiftPM plans a build.
///
/// SwiftPM compiles no C file that a plugin makes, so the script writes a header, ignored by git,
/// beside the target's own file. (`Context.gitInformation` in the manifest is kept from earlier builds.)
@main
struct WriteCommit: BuildToolPlugin {
    func createBuildCommands(context: PluginContext, target: Target) -> [Command] {
        let script = context.package.directoryURL.appending(path: "scripts/write-commit")
        let header = target.directoryURL.appending(path: "commit.h")
        return [
            .prebuildCommand(
                displayName: "Noting the commit", executable: script, arguments: [header.path],
                outputFilesDirectory: context.pluginWorkDirectoryURL)
        ]
    }
}
